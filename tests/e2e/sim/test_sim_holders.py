"""Simulated programs hold their GPUs, as real ones do."""
import sys

import pytest

import harness
from gpu_holders import CUDA, close, hold

pytestmark = pytest.mark.unsanitized
IN_USE = 19
ENABLE = """
import ctypes, sys
nvml, gpu, status = ctypes.CDLL("libnvidia-ml.so.1"), ctypes.c_void_p(), ctypes.c_int()
assert nvml.nvmlInit_v2() == nvml.nvmlDeviceGetHandleByIndex_v2(int(sys.argv[1]), ctypes.byref(gpu)) == 0
assert nvml.nvmlDeviceSetMigMode(gpu, 1, ctypes.byref(status)) == 0
print(status.value)
"""


def enable(machine, gpu=0):
    return int(harness.run(sys.executable, "-c", ENABLE, gpu, env=machine.env).stdout)


@pytest.mark.parametrize("model, features, status", [
    ("a100-80gb", "", 0), ("a100-80gb", "holders", IN_USE), ("h200-141gb", "holders", 0),
    ("h200-141gb", "holders-block-all", IN_USE)])
def test_a_monitor_blocks_mode_changes_and_resets(box, model, features, status):
    box.machine.env["DIVVY_SIM_WITH"] = features
    machine = box.machine.up(model)
    monitor = hold(machine)
    assert enable(machine) == status
    assert bool(machine.sim("reset", "gpu0", check=False).returncode) == bool(status)
    close(monitor)
    assert enable(machine) == 0


@pytest.mark.parametrize("model", ["a100-80gb", "h200-141gb"])
def test_a_monitor_keeps_the_driver_loaded(box, model):
    machine = box.machine.up(model)
    monitor = hold(machine)
    refused = machine.sim("reload", check=False)
    assert refused.returncode == 1 and "cannot be unloaded" in refused.stderr
    close(monitor)
    assert "this is boot 2" in machine.sim("reload").stdout


def test_cuda_holds_only_the_visible_gpus(machine):
    hold(machine, CUDA, CUDA_VISIBLE_DEVICES="1")
    assert (enable(machine, 0), enable(machine, 1)) == (0, IN_USE)


def test_an_empty_gpu_in_mig_mode_can_fail_cuda_on_the_others(box):
    machine = box.machine.up("a100-80gb:2", "--with", "empty-mig-fails")
    assert enable(machine) == 0
    assert harness.run("divvy-probe", env=machine.env, check=False).returncode == 3
    harness.run("divvy-probe", env={**machine.env, "CUDA_VISIBLE_DEVICES": machine.status()["cards"][1]["uuid"]})
