"""A container from the CDI file gets CUDA's forward compatibility, as a job does."""

import json
import platform

import pytest

import harness
from harness import until

MULTIARCH, COMPAT = f"/usr/lib/{platform.machine()}-linux-gnu", "/usr/local/cuda/compat"


def install_libcuda(directory, version):
    directory.mkdir(parents=True, exist_ok=True)
    (directory / f"libcuda.so.{version}").touch()
    (directory / "libcuda.so.1").symlink_to(f"libcuda.so.{version}")


@pytest.mark.parametrize(
    "model, image_driver, expected",
    [("a100-80gb", "580.65.06", COMPAT), ("a100-80gb", "535.54.03", MULTIARCH), ("rtx4090", "580.65.06", MULTIARCH)],
)
def test_the_newer_library_is_loaded_on_a_data_center_gpu(box, tmp_path, model, image_driver, expected):
    box.machine.up(model, "--driver", "550.163.01")
    install_libcuda(box.machine.folder / f"root{MULTIARCH}", "550.163.01")
    install_libcuda(tmp_path / f"rootfs{COMPAT}", image_driver)
    (tmp_path / "rootfs/etc").mkdir()
    (tmp_path / "config.json").write_text(json.dumps({"root": {"path": "rootfs"}}))
    box.divvy.configure("cdi: on\ngpus: {default: {pool: kubernetes}}\n")
    box.divvy.start()
    file = box.divvy.root / "run/cdi/divvy.json"
    until(file.exists, "the CDI file is written")
    spec = json.loads(file.read_text())
    for hook in spec["containerEdits"]["hooks"] + spec["devices"][0]["containerEdits"].get("hooks", []):
        harness.run(hook["path"], *hook["args"][1:], stdin=None, input=json.dumps({"bundle": str(tmp_path)}))
    listed = harness.run("/sbin/ldconfig", "-p", "-C", tmp_path / "rootfs/etc/ld.so.cache").stdout.splitlines()
    assert next(line.split()[-1] for line in listed if "libcuda.so.1 " in line) == f"{expected}/libcuda.so.1"
