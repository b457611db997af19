"""However a program finds CUDA, it gets the shim's hooks and otherwise the driver, unchanged."""
import os
import pathlib
import re
import shutil
import sys

import pytest

import harness
import shim
from shim import CONTEXT, MIB, OUT_OF_MEMORY, Struct, text

LIBRARIES = ["libcuda.so.1", "libnvidia-ml.so.1"]
FUTURE = 99000  # the version at which the mock driver has new ABIs
PROGRAM = """
#include <stdio.h>
int cuInit(unsigned), cuDeviceGetCount(int *), cuDeviceTotalMem_v2(size_t *, int);
int nvmlInit_v2(void), nvmlDeviceGetHandleByIndex_v2(unsigned, void **), nvmlDeviceGetMemoryInfo(void *, size_t *);
int main(void)
{
    int count;
    void *device;
    size_t total, memory[3];
    if (cuInit(0) || cuDeviceGetCount(&count) || cuDeviceTotalMem_v2(&total, 0) || nvmlInit_v2() ||
        nvmlDeviceGetHandleByIndex_v2(0, &device) || nvmlDeviceGetMemoryInfo(device, memory))
        return 1;
    printf("%d %zu %zu", count, total >> 20, memory[0] >> 20);
}
"""
FIND_NAMES = """
import ctypes, sys
cuda, nvml = ctypes.CDLL("libcuda.so.1"), ctypes.CDLL("libnvidia-ml.so.1")
print(*(name for name in sys.argv[1:] if hasattr(cuda, name) or hasattr(nvml, name)))
"""


def test_lookups_match_the_drivers(holder):
    hooked, hooks = shim.compare_lookups(holder.start(), shim.all_lookups()), shim.hooks()
    rows = {(name, version, flags): symbol for name, version, flags, symbol in shim.FUNCTIONS if version <= 13020}
    assert {symbol for row, symbol in rows.items() if row in hooked} == hooks & set(rows.values())
    assert {"cuGetProcAddress", "cuGetProcAddress_v2", "cuLaunchKernel_ptsz"} <= hooks


@pytest.mark.unsanitized
def test_the_first_libcuda_that_is_mapped_keeps_the_limit(any_holder):
    """That is how vLLM finds the driver for its cache."""
    script = """
import ctypes
ctypes.CDLL("libcuda.so.1")
cuda = ctypes.CDLL(next(line[line.index("/"):-1] for line in open("/proc/self/maps") if "/libcuda.so" in line))
total = ctypes.c_size_t()
print(cuda.cuInit(0), cuda.cuDeviceTotalMem_v2(ctypes.byref(total), 0), total.value >> 20)
"""
    assert any_holder.run(sys.executable, "-c", script).stdout == "0 0 1024\n"


def test_each_function_that_may_allocate_or_launch_is_classified():
    assert shim.unclassified(shim.FUNCTIONS) == []
    new = [("cuMemAllocNew", 99000, 0, "cuMemAllocNew"), ("cuMemFree", 99000, 0, "cuMemFree_v3")]
    assert shim.unclassified(shim.FUNCTIONS + new) == ["cuMemAllocNew", "cuMemFree_v3"]


def test_a_lookup_may_return_another_address_than_the_export(machine):
    with shim.mock_holder(machine.folder.parent, machine.env) as holder:
        assert holder.start(lookup="proc-address").cuInit(0) == 0
        assert len(holder.usage()) == 1


def test_strict_hides_only_new_versions_of_hooked_functions(machine):
    def look_up(name):
        function, status = Struct(), Struct("i")
        result = client.cuGetProcAddress_v2(text(name), function, FUTURE, 0, status)
        return result, bool(function.value), status.value, client.cuGetProcAddress(text(name), Struct(), FUTURE, 0)

    with shim.mock_holder(machine.folder.parent, machine.env) as holder:
        client = holder.start()
        assert look_up("cuMemAlloc") == (0, True, 0, 0)
        holder.set_limits(MIB, flags=shim.STRICT)
        assert look_up("cuMemAlloc") == (0, False, 1, shim.NOT_FOUND)
        assert look_up("cuMemcpy") == look_up("cuNew") == (0, True, 0, 0)
        assert client.kill().count("cuMemAlloc of CUDA 99.0 is not available") == 2


def test_a_function_that_the_driver_lacks_stays_missing(any_holder, machine):
    machine.sim("answer", "all", "cuMemcpy=missing", "cuCtxCreate_v4=missing")
    client = any_holder.start().create_context()
    assert [client.test_address(text(name)) for name in ("cuMemcpy", "cuCtxCreate_v4")] == [0, 0]
    assert shim.compare_lookups(client, [("cuCtxCreate", 12050, 0)]) == set()


@pytest.mark.unsanitized
def test_an_old_driver_has_the_same_names_with_and_without_the_shim(box):
    machine = box.machine.up("--driver", "535.261.03", "l4")
    names = [symbol for *_, symbol in shim.FUNCTIONS] + sorted(shim.hooks("libnvidia-ml.so.1"))
    command = [sys.executable, "-c", FIND_NAMES, *names]
    with shim.Holder(machine.folder.parent, machine.env, [machine.status()["cards"][0]["uuid"]]) as holder:
        found = holder.run(*command).stdout.split()
        assert found == harness.run(*command, env=machine.env).stdout.split()
        assert {name for name in found if name.startswith("cu")} == {row[3] for row in shim.FUNCTIONS if row[1] <= 12020}
        assert set(names) - set(found) >= {"nvmlDeviceGetProcessesUtilizationInfo"} and "nvmlDeviceGetMemoryInfo_v2" in found
        client, function = holder.start(), Struct()
        assert client.cuGetProcAddress(text("cuCtxSynchronize"), function, 13000, 0) == 0
        assert function.value == client.test_address(text("cuCtxSynchronize"))
        assert client.cuGetProcAddress(text("cuGreenCtxCreate"), function, 13000, 0) == shim.NOT_FOUND


def test_each_way_of_loading_is_limited(any_holder):
    lookups = ["next"] if harness.sanitized() else ["next", "deepbind", "dlmopen"]  # ASan supports neither
    clients = [any_holder.start(lookup=lookup) for lookup in lookups]
    kept = ["DIVVY_SIM"] if any_holder.prefix else ["DIVVY_SIM", "LD_LIBRARY_PATH"]
    clients.append(any_holder.start("env", "-i", *(f"{name}={any_holder.env[name]}" for name in kept)))
    for client in clients:
        assert client.create_context().allocate(1024 * MIB) == OUT_OF_MEMORY
    assert any_holder.usage() == {client.pid: CONTEXT for client in clients}


def test_null_arguments_get_the_drivers_errors(holder, machine):
    bare = shim.Client([shim.HELPERS / "shim_client", "symbol"], machine.env)
    holder.clients.append(bare)
    limited = holder.start()
    names = sorted(name for name in shim.hooks() if not re.search("Init$|PrimaryCtxRe[ls]|CtxDetach", name)
                   and bare.test_address(text(name)))
    for _ in "before cuInit", "with a context":
        assert {name: limited.call(name) for name in names} == {name: bare.call(name) for name in names}
        for client in bare, limited:
            client.create_context()
    assert holder.used() == 2 * CONTEXT


def test_the_process_is_left_as_it_was(holder):
    def state():
        status = pathlib.Path(f"/proc/{client.pid}/status").read_text()
        caught = int(re.search(r"^SigCgt:(.*)", status, re.M)[1], 16) & ~(1 << 32)  # glibc's, for the driver's thread
        return caught, re.findall(r"^(?:Umask|SigIgn|SigBlk).*", status, re.M)

    client = holder.start()
    before = state()
    assert holder.usage() == {}
    assert client.create_context().allocate(1024 * MIB) == OUT_OF_MEMORY
    assert state() == before and client.kill() == ""


def test_a_child_of_fork_leaves_its_parents_memory_alone(any_holder):
    client = any_holder.start().create_context()
    block = client.new("cuMemAlloc_v2", 100 * MIB)
    assert client.test_fork() != client.pid
    client.cuMemFree_v2(block)
    assert client.test_exit() == 0
    assert any_holder.usage()[client.pid] == CONTEXT + 100 * MIB


def test_a_child_that_initializes_cuda_has_its_own_slot(any_holder):
    client = any_holder.start()
    child = client.test_fork()
    assert client.create_context().allocate(1024 * MIB) == OUT_OF_MEMORY
    assert any_holder.usage() == {child: CONTEXT}
    assert client.test_exit() == 0
    assert any_holder.usage() == {}


def test_exec_frees_the_memory(any_holder):
    client = any_holder.start().create_context()
    client.send("test_exec")
    client.greeting()
    assert any_holder.usage() == {}
    assert any_holder.start().create_context().allocate(1024 * MIB - CONTEXT) == 0


@pytest.mark.parametrize("linker", ["bfd", "gold"])
@pytest.mark.parametrize("injection", ["search-path", "mount"])
def test_a_program_links_and_runs_with_stripped_proxies(machine, uuids, injection, linker):
    if not shutil.which(f"ld.{linker}"):
        pytest.skip(f"the host lacks: ld.{linker}")
    folder = machine.folder.parent
    for name in LIBRARIES:
        harness.run("strip", "--strip-unneeded", "-R", ".comment", "-R", ".note", "-o", folder / name, shim.PROXIES / name)
    (folder / "program.c").write_text(PROGRAM)
    holder = shim.Holder(folder, machine.env, uuids, injection=injection, proxies=folder)
    holder.run("gcc", f"-fuse-ld={linker}", *["-fsanitize=address,undefined"] * harness.sanitized(), "-o", folder / "program",
               folder / "program.c", "-L", holder.env["LD_LIBRARY_PATH"].split(os.pathsep)[0], "-lcuda", "-lnvidia-ml")
    assert holder.run(folder / "program").stdout == "2 1024 1024"


@pytest.mark.parametrize("library", LIBRARIES)
def test_a_proxy_needs_only_the_driver_and_an_old_libc(library):
    dynamic = harness.run("readelf", "--wide", "--dynamic", "--version-info", shim.PROXIES / library).stdout
    assert "rpath: [$ORIGIN/driver:/run/divvy-shim/lib/driver]" in dynamic and f"soname: [{library}]" in dynamic
    assert all(name.startswith(("cu", "nvml")) for name in shim.hooks(library))
    if not harness.sanitized():
        assert set(re.findall(r"Shared library: \[(\w+)", dynamic)) <= {"libdivvy", "libc", "libdl", "libpthread", "ld"}
        assert max(map(int, re.findall(r"GLIBC_2\.(\d+)", dynamic))) <= 28
        constructors = ["the compiler's", "hide_absent_hooks"] + ["map_proxy_first"] * (library == "libcuda.so.1")
        assert re.search(rf"INIT_ARRAYSZ\) +{8 * len(constructors)} ", dynamic), constructors
