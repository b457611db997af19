"""Divvy beside NVIDIA's container toolkit and persistence daemon. tests/long/nvidia/tools installs them."""

import json
import os
import pathlib
import platform
import shutil
import subprocess

import harness
import pytest
import real_nvidia
from gpu_holders import in_mig_mode
from harness import until

pytestmark = pytest.mark.root
PLACE = pathlib.Path(os.environ.get("DIVVY_TEST_TOOLKIT", "/nowhere"))
LIBRARIES = f"usr/lib/{platform.machine()}-linux-gnu"
WITH_DRIVER_VERSION = """
    libcuda libnvidia-ml libnvidia-nvvm libnvidia-ptxjitcompiler libnvidia-opticalflow libnvidia-allocator
    libnvcuvid libnvoptix libEGL_nvidia libGLX_nvidia
""".split()
WITH_OWN_VERSION = """
    libnvidia-nvvm70.so.4 libnvidia-api.so.1 libnvidia-egl-gbm.so.1.1.2 libnvidia-egl-wayland.so.1.1.19
    libnvidia-egl-wayland2.so.1.0.1 libnvidia-egl-xcb.so.1.0.3 libnvidia-egl-xlib.so.1.0.3
""".split()
OTHER_FILES = """
    usr/bin/nvidia-smi usr/bin/nvidia-debugdump usr/bin/nvidia-cuda-mps-control usr/share/nvidia/nvoptix.bin
    usr/share/glvnd/egl_vendor.d/10_nvidia.json usr/share/vulkan/icd.d/nvidia_icd.json
    usr/share/vulkan/implicit_layer.d/nvidia_layers.json
    usr/share/egl/egl_external_platform.d/09_nvidia_wayland2.json
    usr/share/egl/egl_external_platform.d/10_nvidia_wayland.json
    usr/share/egl/egl_external_platform.d/15_nvidia_gbm.json
    usr/share/egl/egl_external_platform.d/20_nvidia_xcb.json
    usr/share/egl/egl_external_platform.d/20_nvidia_xlib.json
""".split()
# The toolkit is no part of NVML, so the stand-in does not move the files that it reads.
WITH_PROC = """mount -t tmpfs none /proc/driver
for name in nvidia nvidia-caps; do
    mkdir /proc/driver/$name; mount --bind "$DIVVY_DRIVER_ROOT/proc/driver/$name" /proc/driver/$name
done
exec "$@"
"""


def install_driver(root):
    """Empty files, except for NVML, which the toolkit loads from there."""
    versioned = [f"{name}.so.{real_nvidia.version()}" for name in WITH_DRIVER_VERSION]
    for name in [*(f"{LIBRARIES}/{name}" for name in versioned + WITH_OWN_VERSION), *OTHER_FILES]:
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).unlink(missing_ok=True)  # the simulated programs are links that leave the root
        (root / name).touch(0o755)
    for name in WITH_DRIVER_VERSION:
        (root / LIBRARIES / f"{name}.so.1").symlink_to(f"{name}.so.{real_nvidia.version()}")
    return root / LIBRARIES / f"libnvidia-ml.so.{real_nvidia.version()}"


def toolkits_file(machine, root, nvml):
    script = f"mount --bind {real_nvidia.DIRECTORY}/lib/libnvidia-ml.so.1 {nvml}; {WITH_PROC}"
    command = PLACE / "bin/nvidia-ctk", "cdi", "generate", "--format=json", f"--driver-root={root}"
    return json.loads(harness.run("unshare", "--mount", "sh", "-ec", script, "sh", *command, env=machine.env).stdout)


def mounted(spec):
    return {pathlib.Path(mount["hostPath"]).name for mount in spec["containerEdits"]["mounts"]}


def nodes(edits):
    return {node["path"] for node in edits.get("deviceNodes", [])}


def devices(spec):
    return {
        device["name"]: nodes(device["containerEdits"]) | nodes(spec["containerEdits"]) for device in spec["devices"]
    }


def test_the_cdi_file_has_the_devices_and_files_of_the_toolkits(box):
    machine = real_nvidia.up(box.machine, "h100-80gb-sxm:2")
    real_nvidia.smi(machine, "-i", "1", "-mig", "1")
    real_nvidia.smi(machine, "mig", "-i", "1", "-cgi", "3g.40gb,1g.10gb", "-C")
    root = machine.folder / "root"
    theirs = toolkits_file(machine, root, install_driver(root))
    ours = json.loads(box.divvy.run("cdi").stdout)

    assert "libnvidia-nvvm70.so.4" in mounted(theirs)
    assert mounted(theirs) - mounted(ours) == {"null"}  # /dev/null tells NVIDIA's own runtime to add nothing
    assert {"0", "1:0", "1:1"} <= devices(theirs).keys()
    assert {name: devices(ours).get(name) for name in devices(theirs)} == devices(theirs)


@pytest.fixture
def persistence_daemon(box):
    """On a machine with one A100. Its directories are in this namespace's own /etc and /run."""
    machine = real_nvidia.up(box.machine, "a100-80gb")
    [library] = (path for path in PLACE.glob("cfg/**/libnvidia-cfg.so.*.*") if not path.is_symlink())
    shutil.copy(library, real_nvidia.DIRECTORY / "lib/libnvidia-cfg.so.1")
    program = shutil.copy(PLACE / "persistenced/usr/bin/nvidia-persistenced", real_nvidia.DIRECTORY / "bin")
    for device in (machine.folder / "root/sys/bus/pci/devices").iterdir():
        (machine.folder / "root/sys/bus/pci/drivers/nvidia" / device.name).mkdir(parents=True, exist_ok=True)
    command = [program, "--persistence-mode", f"--nvidia-cfg-path={real_nvidia.DIRECTORY}/lib"]
    subprocess.run(command, env=machine.env, stdin=subprocess.DEVNULL, timeout=harness.PATIENCE, check=True)
    pid = int(pathlib.Path("/run/nvidia-persistenced/nvidia-persistenced.pid").read_text())
    yield pid
    harness.kill_all(lambda: [pid] if harness.lives(str(pid)) else [])
    shutil.rmtree("/run/nvidia-persistenced")


def test_an_a100_switches_beside_the_persistence_daemon(box, persistence_daemon):
    def is_persistent():
        mode = real_nvidia.smi(box.machine, "--query-gpu=persistence_mode", "--format=csv,noheader").stdout
        return mode == "Enabled\n" and harness.lives(str(persistence_daemon))

    assert is_persistent()
    box.divvy.configure("mode_hold: 0s\ncards: {default: {pool: queue, mode: auto}}\n")
    box.divvy.start()
    for request, mig in (("--slice", "1g.10gb"), [0]), (("--gpus", "1", "--exact"), []):
        job = box.divvy.submit(*request, "--", "divvy-probe", "-q", "--seconds", "600")
        box.divvy.wait_state(job, "running")
        assert in_mig_mode(box.machine) == mig
        until(is_persistent, "the GPU is in persistence mode again")
        box.divvy.run("cancel", job)
