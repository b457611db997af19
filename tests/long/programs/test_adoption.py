"""The installation guide, from watching to removal, beside nvitop and a colleague who ignores the queue."""
import concurrent.futures
import contextlib
import os
import pathlib
import pty
import subprocess
import sys
import threading

import pytest

import harness
from gpu_holders import close, in_mig_mode
from harness import until
from package_scripts import remove_package, script

NVITOP = pathlib.Path(os.environ.get("DIVVY_TEST_NVITOP") or harness.SOURCE / "build/long/nvitop")
TRAIN_ON_CUDA_3 = """
from ctypes import *
import time
cuda, context, memory, uuid = CDLL("libcuda.so.1"), c_void_p(), c_uint64(), create_string_buffer(16)
assert cuda.cuInit(0) == cuda.cuDeviceGetUuid(uuid, 3) == cuda.cuCtxCreate_v2(byref(context), 0, 3) == 0
assert cuda.cuMemAlloc_v2(byref(memory), c_size_t(60 << 30)) == 0
print(uuid.raw.hex())
time.sleep(3)
"""
BETWEEN_RUNS_S = 1.5


@contextlib.contextmanager
def colleague(machine):
    """Yields the list of the loop's runs so far: True for one that worked, and on the right GPU."""
    runs, stop = [], threading.Event()
    uuid = machine.status()["cards"][3]["uuid"].removeprefix("GPU-").replace("-", "")

    def loop():
        while not stop.wait(BETWEEN_RUNS_S):
            done = harness.run(sys.executable, "-c", TRAIN_ON_CUDA_3, check=False,
                               env={**machine.env, "CUDA_DEVICE_ORDER": "PCI_BUS_ID"})
            runs.append(done.returncode == 0 and done.stdout.strip() == uuid)

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        looping = pool.submit(loop)
        try:
            yield runs
        finally:
            stop.set()
            looping.result()


def await_next_run(runs):
    count = len(runs)
    until(lambda: len(runs) > count, "the colleague's run has ended")


def open_nvitop(machine):
    if not (NVITOP / "nvitop").exists():
        pytest.skip("could not be downloaded: nvitop: tests/long/programs/nvitop installs it")
    screen, terminal = pty.openpty()
    env = {**machine.env, "PYTHONPATH": str(NVITOP), "TERM": "xterm", "LINES": "60", "COLUMNS": "120"}
    process = subprocess.Popen([sys.executable, "-m", "nvitop"], env=env, stdin=terminal, stdout=terminal, stderr=terminal)
    machine.programs.append(process)
    os.close(terminal)
    drawn = bytearray()

    def read():
        with open(screen, "rb", buffering=0) as file, contextlib.suppress(OSError):
            while more := file.read(65536):
                drawn.extend(more)

    threading.Thread(target=read, daemon=True).start()
    until(lambda: b"A100" in drawn, "nvitop shows the GPUs")
    return process


def run_ordinary_jobs(divvy, rounds):
    jobs = [divvy.submit(*request, "--time", "10m", "--", "divvy-probe", "--mem", size, "--seconds", "1")
            for request, size in [(("--gpus", "1"), "22G"), (("--gpu-mem", "8G"), "7G"), (("--gpu-mem", "30G"), "29G")] * rounds]
    for job in jobs:
        divvy.wait_state(job, "completed")


def open_nvitop_during_a_slice_job(box, runs):
    """This is the only time at which the colleague may lose runs."""
    assert all(runs)
    said = box.divvy.run("submit", "--slice", "7g.80gb", "--", "sleep", "600").stderr
    assert "warning: this job uses MIG" in said
    job = box.divvy.ask("GET", "/v1/jobs")[1]["jobs"][0]["id"]
    box.divvy.wait_state(job, "running")
    nvitop = open_nvitop(box.machine)
    box.divvy.run("cancel", job)
    box.divvy.run("run", "--gpus", "1", "--", "divvy-probe", "--mem", "60G")
    assert nvitop.poll() is None and in_mig_mode(box.machine) == [0]
    run_ordinary_jobs(box.divvy, 1)  # nvitop 1.7 exits if a slice that it shows is destroyed
    close(nvitop)
    until(lambda: not in_mig_mode(box.machine), "the idle GPU is whole again")
    await_next_run(runs)
    runs.clear()


@pytest.mark.parametrize("monitor", ["throughout", "never", "during a slice job"])
@pytest.mark.parametrize("driver", ["535.216.01", "580.65.06"])
def test_the_guide_disturbs_nobody(box, driver, monitor):
    machine, divvy = box.machine.up("a100-80gb:4", "rtx4090:4", "--driver", driver), box.divvy
    nvitop = open_nvitop(machine) if monitor == "throughout" else None
    with colleague(machine) as runs:
        divvy.configure(divvy.run("setup", "--print-config").stdout + "node: {cpus: off}\n")
        divvy.start()
        await_next_run(runs)
        assert "enables MIG" in divvy.run("pool", "gpu0", "queue").stderr
        run_ordinary_jobs(divvy, 1)
        if monitor == "during a slice job":
            open_nvitop_during_a_slice_job(box, runs)
        await_next_run(runs)
        divvy.run("pool", "all", "queue")
        run_ordinary_jobs(divvy, 5)
        assert remove_package(box) == ""
        assert script(box, "postrm", "purge").returncode == 0
        await_next_run(runs)
    assert all(runs) and not in_mig_mode(machine)
    assert not nvitop or nvitop.poll() is None


@pytest.mark.parametrize("driver", ["535.216.01", "580.65.06"])
def test_a_removal_right_after_slice_jobs_gives_the_server_back(box, driver):
    machine, divvy = box.machine.up("a100-80gb:4", "rtx4090:4", "--driver", driver), box.divvy
    divvy.configure(divvy.run("setup", "--print-config").stdout + "node: {cpus: off}\n")
    divvy.start().run("pool", "all", "queue")
    divvy.wait_state(divvy.submit("--slice", "4g.40gb:4", "--", "divvy-probe"), "completed")
    assert in_mig_mode(machine) == [0, 1, 2, 3]
    remove_package(box)
    machine.sim("reboot")
    with colleague(machine) as runs:
        await_next_run(runs)
    assert all(runs) and not in_mig_mode(machine)
