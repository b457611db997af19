"""gpu_holders.py - programs that keep simulated GPUs open without computing on them."""
import subprocess
import sys

import harness

MONITOR = "ctypes.CDLL('libnvidia-ml.so.1').nvmlInit_v2()"
CUDA = "ctypes.CDLL('libcuda.so.1').cuInit(0)"


def hold(machine: harness.Machine, call: str = MONITOR, **env: str) -> subprocess.Popen:
    """The process makes that call, and stays until it is closed or the machine goes down."""
    code = f"import ctypes, signal; print({call}, flush=True); signal.pause()"
    process = subprocess.Popen([sys.executable, "-c", code], env={**machine.env, **env}, stdout=subprocess.PIPE)
    machine.programs.append(process)
    assert process.stdout.readline() == b"0\n"
    return process


def close(process: subprocess.Popen) -> None:
    process.kill()
    process.wait()


def in_mig_mode(machine: harness.Machine) -> list[int]:
    """The GPUs on which MIG is enabled or pending."""
    return [i for i, gpu in enumerate(machine.status()["cards"]) if gpu["mig_current"] or gpu["mig_pending"]]
