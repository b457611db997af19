"""divvyd's check of whether the driver can limit a job's GPU memory."""

import contextlib
import os
import signal

import pytest

from growing_jobs import SharedGpu
from harness import run, until
from queries import look


def kill_probe(divvy):
    """The probe is a grandchild of divvyd."""
    children = run("pgrep", "-d,", "-P", divvy.json("status")["pid"]).stdout.strip()
    for pid in run("pgrep", "-P", children, "-f", "child memory:", check=False).stdout.split():
        with contextlib.suppress(ProcessLookupError):
            os.kill(int(pid), signal.SIGKILL)


@pytest.mark.slow
def test_an_unanswered_probe_does_not_turn_driver_limits_off(box):
    gpu = SharedGpu(box, "driver")
    gpu.start("--gpu-mem", "4G")
    box.machine.sim("answer", "all", "nvmlDeviceSetMemoryLimits_v1=delay:20000")
    gpu.restart()
    until(lambda: "killed by signal 9" in box.divvy.said() or kill_probe(box.divvy), "the probe is killed")
    assert look(box.divvy)[0]["shared"]["memory_held"]
    box.machine.sim("answer", "all", "none")
    kill_probe(box.divvy)
    job = gpu.start("--gpu-mem", "4G")
    assert job.try_allocate("6G") is None and job.try_allocate("3G")
