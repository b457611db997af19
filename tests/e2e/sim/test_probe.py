"""divvy-probe's load and report, and the ways in which a program can load the simulated libcuda.

Shares of time are asserted only as upper bounds, which a slow host cannot exceed.
"""
import array
import json
import shutil
import subprocess
import time

import pytest

import harness
from host import require
from sim_client import ask

LIBCUDA = harness.PROGRAMS / "sim/lib/libcuda.so.1"
MIB = 1 << 20


def probe(machine, options, prefix=""):
    return harness.run(*prefix.split(), "divvy-probe", *options.split(), env=machine.env, check=False)


def report(machine, options, prefix="", status=0):
    done = probe(machine, f"--report {options}", prefix)
    assert done.returncode == status, done.stderr
    return json.loads(done.stdout.splitlines()[-1])


@pytest.mark.smoke
@pytest.mark.parametrize("lookup", ["", "--get-proc-address"])
def test_the_report_is_the_last_line(machine, lookup):
    seen = report(machine, f"--mem 90% --load 100 --kernel-us 2000 --seconds 0.1 {lookup}")
    assert seen["held_bytes"] == seen["total_bytes"] * 90 // 100 and seen["error"] is None
    assert seen["kernels"] > 0 and seen["busy_seconds"] == pytest.approx(seen["kernels"] * 0.002)
    assert seen["busy_percent"] == pytest.approx(100 * seen["busy_seconds"] / seen["seconds"], rel=1e-4)
    assert seen["busy_percent"] <= 100.01


def test_a_failure_is_reported_too(machine):
    seen = report(machine, "--quiet --mem 100%", status=2)
    assert seen["held_bytes"] == 0 and "CUDA_ERROR_OUT_OF_MEMORY" in seen["error"]
    machine.sim("answer", "all", "cuGetProcAddress_v2=missing", "cuGetProcAddress=missing")
    assert "lacks cuGetProcAddress" in report(machine, "--get-proc-address", status=4)["error"]


@pytest.mark.parametrize("options", ["--mem 0%", "--mem %", "--kernel-us 0", "--check --report", "--steps 0",
                                     "--steps 1 --seconds 1", "--until-eof --load 5", "--check --pattern"])
def test_invalid_options_are_rejected(machine, options):
    assert probe(machine, options).returncode == 64


def test_idle_time_and_delayed_launches_are_not_busy(machine):
    assert 0 < report(machine, "--load 20 --seconds 0.2")["busy_percent"] <= 20.01
    machine.sim("answer", "all", "cuLaunchKernel=delay:10")
    assert 0 < report(machine, "--load 100 --seconds 0.1")["busy_percent"] <= 10


@pytest.mark.parametrize("prefix", ["", pytest.param("unshare --pid --fork --mount-proc", marks=pytest.mark.root)])
@pytest.mark.slow
def test_the_time_slices_of_another_process_are_not_busy(machine, prefix):
    if prefix:
        require("PID namespaces")
    machine.program("busy", "--load", "100", "--kernel-us", "60000000")
    harness.until(lambda: ask(machine, "[nvml.nvmlDeviceGetUtilizationRates(gpus[0], out), out.raw[0]]")[1],
                  "the other process's kernel runs")
    assert 0 < report(machine, "--load 100 --seconds 0.2", prefix)["busy_percent"] <= 51


def test_the_size_of_a_context_is_a_host_feature(box):
    assert box.machine.sim("up", "--with", "context:0", "t4", check=False).returncode != 0
    device, = json.loads(probe(box.machine.up("--with", "context:256", "t4"), "--json").stdout)["devices"]
    assert device["total_bytes"] - device["free_bytes"] == 256 * MIB


def test_lookups_return_the_librarys_own_functions_behind_another_library(machine, tmp_path):
    """A preloaded copy under another name defines all the same symbols."""
    front, behind = (shutil.copy(LIBCUDA, tmp_path / name) for name in ("front.so", "behind.so"))
    lookup = (f"[[lib.cuGetProcAddress(b'cuMemAlloc', byref(p), 12000, 0), lib.cuInit(0), "
              f"p.value == cast(lib.cuMemAlloc_v2, c_void_p).value, p.value == cast(cuda.cuMemAlloc_v2, c_void_p).value] "
              f"for lib, p in [(CDLL('{behind}'), c_void_p())]]")
    assert ask(machine, lookup, LD_PRELOAD=str(front)) == [[0, 0, True, False]]


def test_a_driver_before_cuda_13_answers_for_a_newer_version(machine):
    assert ask(machine, "cuda.cuGetProcAddress(b'cuInit', out, 13000, 0)") == 0


@pytest.mark.root
def test_a_user_without_an_environment_finds_roots_machine(machine):
    require("mounts")
    copies = machine.folder.parent / "copies"
    copies.mkdir()
    copies.chmod(0o755)
    for file in LIBCUDA, harness.PROGRAMS / "divvy-probe":
        shutil.copy(file, copies)
    script = (f"mount -t tmpfs none /run && ln -s {machine.folder} /run/divvy-sim && "
              f"setpriv --reuid 65534 --regid 65534 --clear-groups env -i LD_LIBRARY_PATH={copies} "
              f"{copies}/divvy-probe --mem 1G")
    done = subprocess.run(["unshare", "--mount", "sh", "-c", script], capture_output=True, text=True, check=False)
    assert done.returncode == 0 and "A100" in done.stdout, done.stderr


def test_kernels_run_after_the_real_host_has_rebooted(machine):
    """The run queues are in a file, whose timestamps then lie in the future."""
    load = "--load 100 --seconds 0.01"
    start_us = time.clock_gettime(time.CLOCK_BOOTTIME) * 1e6
    report(machine, load)
    now_us = time.clock_gettime(time.CLOCK_BOOTTIME) * 1e6
    with open(machine.folder / "turns", "r+b") as turns:
        words = array.array("q", turns.read(4096))
        later = array.array("q", (word + 300_000_000 * (start_us <= word <= now_us) for word in words))
        assert later != words
        turns.seek(0)
        turns.write(later)
    assert report(machine, load)["kernels"] > 0
