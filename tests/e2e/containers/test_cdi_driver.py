"""The CDI file follows the driver installation, and its hook updates an image's linker cache."""
import json
import pathlib
import platform
import re
import shutil
import subprocess

import pytest

import harness
from harness import until
from host import require

HOOK = harness.PROGRAMS / "divvy-cdi-hook"
MULTIARCH = f"/usr/lib/{platform.machine()}-linux-gnu"


def install_libcuda(machine, directory):
    root = machine.folder / "root"
    version = re.search(r"\d{3}\.[\d.]+", (root / "proc/driver/nvidia/version").read_text())[0]
    library = pathlib.Path(f"{root}{directory}/libcuda.so.{version}")
    library.parent.mkdir(parents=True, exist_ok=True)
    library.touch()
    library.with_name("libcuda.so.1").symlink_to(library.name)
    return str(library)


@pytest.mark.parametrize("directory", ["/usr/lib64", MULTIARCH])
def test_libraries_are_mounted_for_every_distribution(box, machine, directory):
    install_libcuda(machine, "/usr/lib")  # 32-bit
    library = install_libcuda(machine, directory)
    mounts = json.loads(box.divvy.run("cdi").stdout)["containerEdits"]["mounts"]
    sources = {mount["containerPath"]: mount["hostPath"] for mount in mounts}
    assert len(sources) == len(mounts)
    assert sources["/usr/lib64/libcuda.so"] == library
    assert sources["/usr/lib64/libcuda.so.1"] == sources[f"{MULTIARCH}/libcuda.so.1"] == library


def test_libraries_with_a_version_of_their_own_are_mounted_with_the_driver(box, machine):
    def mounted():
        mounts = json.loads(box.divvy.run("cdi").stdout)["containerEdits"].get("mounts", [])
        return {pathlib.Path(mount["containerPath"]).name for mount in mounts}

    own = {"libnvidia-nvvm70.so.4", "libnvidia-api.so.1", "libnvidia-egl-gbm.so.1.1.2"}
    others = {"libnvidia-container.so.1", "libnvidia-eglcore.so.470.1", "libEGL.so.1"}
    directory = machine.folder / f"root{MULTIARCH}"
    directory.mkdir(parents=True, exist_ok=True)
    for name in own | others:
        (directory / name).touch()
    assert not mounted() & own
    install_libcuda(machine, MULTIARCH)
    assert mounted() & (own | others) == own


def test_the_hook_is_found_on_the_node_outside_the_driver_root(box, machine):
    def hooks():
        done = box.divvy.run("cdi", env={"DIVVY_CDI_ROOT": "/root", "NVIDIA_CDI_HOOK_PATH": "/opt/nvidia-ctk"})
        return [(hook["path"], hook["args"][1]) for hook in json.loads(done.stdout)["containerEdits"].get("hooks", [])]

    install_libcuda(machine, "/usr/lib64")
    assert hooks() == []
    for path, argument in (("/var/lib/divvy/divvy-cdi-hook", f"{MULTIARCH}/libcuda.so"),
                           ("/usr/local/nvidia/toolkit/nvidia-cdi-hook", "update-ldcache"), ("/opt/nvidia-ctk", "hook")):
        program = machine.folder / path[1:]
        program.parent.mkdir(parents=True)
        program.touch(0o755)
        assert hooks() == [(path, argument)]


@pytest.mark.slow
def test_the_file_follows_the_driver(box, machine):
    def has(text):
        box.divvy.run("status")
        return spec.exists() and text in spec.read_text()

    spec, devices = box.divvy.root / "run/cdi/divvy.json", machine.folder / "root/proc/devices"
    loaded = devices.read_text()
    devices.chmod(0o644)
    devices.write_text(re.sub(r".*nvidia-uvm\n", "", loaded))
    box.divvy.configure("cdi: on\n")
    box.divvy.start()
    until(lambda: has("/dev/nvidiactl"), "the file is written")
    assert not has("nvidia-uvm")
    devices.with_suffix(".new").write_text(loaded)
    devices.with_suffix(".new").replace(devices)
    until(lambda: has('"/dev/nvidia-uvm"'), "the module's node is added")
    install_libcuda(machine, "/usr/lib64")
    until(lambda: has("libcuda.so.1"), "the library is added")
    spec.unlink()
    until(lambda: has("libcuda.so.1"), "the deleted file is restored")


@pytest.fixture
def cache(tmp_path):
    """The path of the linker cache in an OCI bundle."""
    (tmp_path / "rootfs/etc").mkdir(parents=True)
    (tmp_path / "config.json").write_text(json.dumps({"root": {"path": "rootfs"}, "rlimit": 2**64 - 1}))
    return tmp_path / "rootfs/etc/ld.so.cache"


def run_hook(cache, *libraries, prefix=()):
    return subprocess.run([*prefix, HOOK, *libraries], input=json.dumps({"bundle": str(cache.parents[2])}), text=True,
                          capture_output=True, check=True, timeout=harness.PATIENCE).stderr


def listed(cache):
    lines = harness.run("/sbin/ldconfig", "-p", "-C", cache).stdout.splitlines()
    return [line for line in lines if "=>" in line and "glibc-hwcaps" not in line]


@pytest.mark.parametrize("source", ["/etc/ld.so.cache", harness.SOURCE / "tests/fuzz/corpus/ldcache/compat"], ids=["host", "compat"])
def test_the_hook_keeps_the_entries_and_the_order_of_ldconfig(cache, source):
    shutil.copy(source, cache)
    before = listed(cache)
    assert before
    assert run_hook(cache, "/old/libgpu.so.9") == ""
    assert run_hook(cache, "/new/libgpu.so.9", "/new/libgpu.so", "/new/libgpu.so.10") == ""
    assert [line for line in listed(cache) if "libgpu.so" not in line] == before
    assert [line.split()[-1] for line in listed(cache) if "libgpu.so" in line] == [
        "/new/libgpu.so.10", "/new/libgpu.so.9", "/new/libgpu.so"]


def test_a_damaged_cache_is_left_alone(cache):
    damaged = pathlib.Path("/etc/ld.so.cache").read_bytes()[:100]
    cache.write_bytes(damaged)
    assert "damaged" in run_hook(cache, "/lib/libgpu.so")
    assert cache.read_bytes() == damaged


def test_the_hook_follows_no_link(cache, tmp_path):
    outside = tmp_path / "outside"
    outside.mkdir()
    cache.symlink_to(outside / "file")
    assert "not a regular file" in run_hook(cache, "/lib/libgpu.so")
    shutil.rmtree(cache.parent)
    cache.parent.symlink_to(outside)
    assert "cannot open" in run_hook(cache, "/lib/libgpu.so")
    assert not list(outside.iterdir())


def test_the_hook_writes_to_no_volume(cache):
    require("mounts")
    mounted = ("unshare", "--mount", "sh", "-c", 'mount --bind "$0" "$0" && exec "$@"', cache.parent)
    assert "is a volume" in run_hook(cache, "/lib/libgpu.so", prefix=mounted)
    assert not cache.exists()


@pytest.mark.parametrize("options, directory", [(["--compat=550.54.15"], "/usr/local/cuda/compat"),
                                                (["--compat=570.1"], "/lib"), ([], "/lib")])
def test_compatibility_libraries_come_first_if_their_branch_is_newer(cache, options, directory):
    local = cache.parents[1] / "usr/local"
    (local / "cuda-12.8/compat").mkdir(parents=True)
    (local / "cuda").symlink_to("/usr/local/cuda-12.8")
    for name in ("libcuda.so.1", "libcuda.so.570.86.10"):
        (local / "cuda-12.8/compat" / name).touch()
    assert run_hook(cache, *options, "/lib/libcuda.so.1") == ""
    assert next(line.split()[-1] for line in listed(cache) if "libcuda.so.1 " in line) == f"{directory}/libcuda.so.1"
