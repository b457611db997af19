"""NVIDIA's own NVML clients inside a job with the CUDA shim."""
import pytest

import harness
import shim
from shim import MIB


@pytest.fixture
def job(machine):
    """A process with 384 MiB of a 1,024 MiB share, beside another job. The machine's programs then run in the job."""
    if harness.sanitized():
        pytest.skip("the sanitizers' libraries are in this build")
    machine.program("neighbor", "--mem", "2G")
    with shim.Holder(machine.folder.parent, machine.env, [machine.status()["cards"][0]["uuid"]]) as holder:
        client = holder.start().create_context()
        assert client.allocate(256 * MIB) == 0
        machine.env = holder.env
        yield client


def test_nvidia_smi_shows_the_share_as_the_gpu(job, nvidia_smi):
    query = nvidia_smi("-i", "0", "--query-gpu=memory.total,memory.used,memory.free", "--format=csv,noheader,nounits")
    assert query.stdout == "1024, 384, 640\n"
    assert "384MiB /  1024MiB" in nvidia_smi().stdout


def test_nvidia_smi_lists_processes_past_the_shim(job, nvidia_smi):
    """It uses NVML's private function table. The documentation names this limitation."""
    assert "neighbor" in nvidia_smi().stdout


def test_nvidia_ml_py_sees_only_the_job(job, nvidia_ml_py):
    script = ("from pynvml import *; nvmlInit(); gpu = nvmlDeviceGetHandleByIndex(0);"
              "print(nvmlDeviceGetMemoryInfo(gpu).total >> 20,"
              "[(p.pid, p.usedGpuMemory >> 20) for p in nvmlDeviceGetComputeRunningProcesses(gpu)])")
    assert harness.run("/usr/bin/python3", "-c", script, env=nvidia_ml_py).stdout == f"1024 [({job.pid}, 384)]\n"
