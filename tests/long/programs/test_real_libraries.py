"""The CUDA shim between NVIDIA's libcudart and libcuda, without a GPU. tests/long/programs/cuda downloads them."""
import os
import pathlib
import re
import shutil

import pytest

import harness
import shim

FETCHED = pathlib.Path(os.environ.get("DIVVY_CUDA") or harness.SOURCE / "build/long/cuda")
NEWEST = FETCHED / "runtime-newest"
DEVICES_UNAVAILABLE, INSUFFICIENT_DRIVER = 46, 35  # cudaError_t
RUNTIME_PROGRAM = """
#include <stdio.h>
int cudaGetDeviceCount(int *);
int main(void) { int count; printf("result %d\\n", cudaGetDeviceCount(&count)); }
"""
DRIVER_PROGRAM = """
#include <stdio.h>
int cuDriverGetVersion(int *);
int main(void) { int version = 0; cuDriverGetVersion(&version); printf("%d", version); }
"""


def find(directory, pattern):
    found = sorted(directory.rglob(pattern))
    assert found, f"{directory} has no {pattern}; run tests/long/programs/cuda"
    return found[-1]


@pytest.fixture(params=["575.57.08", "595.45.04"])
def driver(request, box):
    """A directory with a copy of libcuda, which a test may mount over."""
    assert os.getuid() != 0, "libcuda must not run as root"
    directory = box.machine.folder.parent / "driver"
    directory.mkdir()
    shutil.copy(find(FETCHED / f"driver-{request.param}", f"libcuda.so.{request.param}"), directory / "libcuda.so.1")
    (directory / "libcuda.so").symlink_to("libcuda.so.1")
    return directory


@pytest.fixture
def env(driver):
    return {"PATH": os.environ["PATH"], "LD_LIBRARY_PATH": str(driver)}


@pytest.fixture(params=["search-path", "mount"])
def holder(request, driver, env):
    with shim.Holder(driver.parent, env, [shim.MOCK_UUID], injection=request.param, cuda=driver / "libcuda.so.1") as holder:
        yield holder


def compile_program(folder, source, *options, run=harness.run):
    (folder / "program.c").write_text(source)
    run("gcc", "-o", folder / "program", folder / "program.c", *options)
    return folder / "program"


@pytest.fixture(params=["12.8/libcudart.so.*", "13.0/libcudart.so.*", "newest/libcudart.so.*", "13.0/libcudart_static.a",
                        "newest/libcudart_static.a"])
def runtime_program(request, driver):
    version, pattern = request.param.split("/")
    library = find(FETCHED / f"runtime-{version}", pattern)
    return compile_program(driver.parent, RUNTIME_PROGRAM, library, f"-Wl,-rpath,{library.parent}", "-ldl", "-lpthread", "-lrt")


def test_lookups_match_the_drivers(holder):
    hooked = shim.compare_lookups(holder.start(), shim.all_lookups())
    assert {symbol for *row, symbol in shim.FUNCTIONS if row[1] <= 12090 and tuple(row) in hooked} == {
        symbol for _, version, _, symbol in shim.FUNCTIONS if version <= 12090} & shim.hooks()


def test_each_exported_function_can_be_linked_and_no_other_is_found(holder, driver):
    def functions(library):
        lines = harness.run("nm", "-D", "--defined-only", library).stdout.splitlines()
        return {name for _, kind, name in map(str.split, lines) if kind == "T"}

    exported, defined = functions(driver / "libcuda.so.1"), functions(shim.PROXIES / "libcuda.so.1")
    assert exported - defined == set()
    client = holder.start()
    assert {name for name in defined if client.test_address(shim.text(name))} == exported


@pytest.mark.parametrize("linker", ["bfd", "gold"])
def test_a_program_that_uses_no_hook_links_and_runs(holder, driver, env, linker):
    program = compile_program(driver.parent, DRIVER_PROGRAM, f"-fuse-ld={linker}", "-L", holder.env["LD_LIBRARY_PATH"],
                              "-lcuda", run=holder.run)
    assert int(holder.run(program).stdout) == int(harness.run(program, env=env).stdout) >= 12090


def test_the_runtime_gets_the_same_result_as_without_the_shim(holder, env, runtime_program):
    assert holder.run(runtime_program).stdout == harness.run(runtime_program, env=env).stdout


def test_the_runtime_comes_through_the_hooks(driver, env, runtime_program):
    """The mock driver reports a GPU, whose damaged ledger makes the shim's cuInit fail."""
    too_old = harness.run(runtime_program, env=env).stdout == f"result {INSUFFICIENT_DRIVER}\n"
    with shim.mock_holder(driver.parent, {**env, "MOCK_DRIVER_TRACE": "1"}, behind=driver / "libcuda.so.1") as mock:
        os.truncate(mock.path / shim.MOCK_UUID / "ledger", 0)
        output = mock.run(runtime_program).stdout
    assert output.endswith(f"result {INSUFFICIENT_DRIVER if too_old else DEVICES_UNAVAILABLE}\n")
    lookups = [(name, int(version), int(flags)) for version, flags, name in re.findall(r"^lookup (\d+) (\d+) (.*)", output, re.M)]
    with shim.Holder(driver.parent, env, [shim.MOCK_UUID], cuda=driver / "libcuda.so.1") as holder:
        hooked = {name for name, _, _ in shim.compare_lookups(holder.start(), lookups)}
    assert too_old or (len(lookups) > 400 and {"cuInit", "cuMemAlloc", "cuLaunchKernel"} <= hooked)


def test_each_function_of_the_newest_toolkit_is_classified():
    definitions = harness.run(harness.SOURCE / "scripts/cuda-functions", find(NEWEST, "cudaTypedefs.h").parent).stdout
    functions = shim.parse_functions(definitions)
    assert len(functions) > 700 and shim.unclassified(functions) == []
    assert set(functions) - set(shim.FUNCTIONS) == set(), "regenerate src/host/cuda/functions.def"


def test_each_function_of_the_newest_nvml_can_be_linked():
    header = harness.run("gcc", "-E", "-P", "-DNVML_NO_UNVERSIONED_FUNC_DEFS", find(NEWEST, "nvml.h")).stdout
    declared = {name for name in re.findall(r"\b(nvml[A-Z]\w+)\s*\(", header) if not name.endswith("_t")}
    defined = harness.run("nm", "-D", "--defined-only", shim.PROXIES / "libnvidia-ml.so.1").stdout.split()
    assert len(declared) > 300 and declared - set(defined) == set(), "add them to plugins/cuda/nvml/functions.def"
