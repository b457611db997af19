"""A release's programs with the features of shared GPUs that came after it. See test_old_programs.py."""
import json
import os
import pathlib
import shutil
import signal

import pytest

import harness
from growing_jobs import GIB, PROBE, SharedGpu
from harness import until
from host import require
from shim_jobs import SHARED, SIMULATED, total_seen

OLD = pathlib.Path(os.environ["DIVVY_RELEASED"]).resolve() / "src"
HOLD = "--", PROBE, "--quiet", "--mem", "1G", "--seconds", "600"


def old_client(divvy, *words):
    done = harness.run(OLD / "divvy", *words, env=divvy.env)
    assert not done.stderr or (words[0] == "why" and done.stderr.startswith(("Its log says: ", "Note: ", f"#{words[1]} waited "))), (
        words, done.stderr)
    return done.stdout


def check_views(divvy, job, code=None):
    """Waits for the job's reason, and runs every view of the released client on that state."""
    def codes():
        shown = divvy.show(job)
        return [shown["reason_code"], *(fact["code"] for fact in shown.get("reason_facts") or [])]
    until(lambda: code in codes(), f"job {job} has the reason {code}")
    for view in (["gpus"], ["queue"], ["show", job], ["why", job], ["history"], ["usage"], ["status"]):
        old_client(divvy, *view)
        json.loads(old_client(divvy, *view, "--json"))
    shown = divvy.show(job)
    assert json.loads(old_client(divvy, "show", job, "--json"))["state"] == shown["state"]
    assert " ".join((shown["reason"] or "").split()[:4]) in old_client(divvy, "show", job)


def start(divvy, *options):
    job = divvy.submit("--gpu-mem", "2G", *options, *HOLD)
    divvy.wait_state(job, "running")
    return job


def cancel(divvy, *jobs):
    old_client(divvy, "cancel", *jobs)
    for job in jobs:
        divvy.wait(job)


def test_its_divvy_shows_compute_guarantees(box):
    divvy = SharedGpu(box, "shim").divvy
    guaranteed = start(divvy, "--gpu-compute", "0.8")
    check_views(divvy, guaranteed)
    for options, code in ((["--gpu-compute", "0.5"], "card_compute"), (["--no-shim"], "card_guaranteed")):
        waiting = divvy.submit("--gpu-mem", "2G", *options, *HOLD)
        check_views(divvy, waiting, code)
        cancel(divvy, waiting)
    cancel(divvy, guaranteed)
    start(divvy, "--no-shim")
    check_views(divvy, divvy.submit("--gpu-mem", "2G", "--gpu-compute", "0.5", *HOLD), "card_unscheduled")


@pytest.mark.parametrize("options, code", [((), "recall_requeues"), (("--no-requeue",), "recall_ends")])
def test_its_divvy_shows_borrowing(box, options, code):
    gpu = SharedGpu(box, "shim")
    borrower = gpu.start("--gpu-mem", "4G", "--gpu-mem-max", "20G", *options)
    borrower.allocate("16G")
    check_views(gpu.divvy, borrower.id)
    waiter = gpu.submit("--gpu-mem", "10G")
    check_views(gpu.divvy, borrower.id, code)
    check_views(gpu.divvy, waiter.id, "awaits_borrowed")
    gpu.advance(600)
    waiter.reach("running")
    gpu.divvy.run("change", waiter.id, "--gpu-mem", "12G")
    check_views(gpu.divvy, borrower.id, "recall_missed" if options else None)


def test_its_divvy_shows_mps_jobs(box):
    divvy = SharedGpu(box, "polling", count=2).divvy
    divvy.run("pool", "gpu1", "off")

    def client():
        job = start(divvy, "--mps", "--gpu-compute", "0.3", "--no-requeue")
        until(lambda: divvy.show(job)["share_used_bytes"], "it uses the GPU")
        return job
    job, _ = client(), client()
    check_views(divvy, job)
    box.machine.sim("fault", "gpu0", "xid:13")
    divvy.wait(job)
    check_views(divvy, job, "mps_fault")
    job = client()
    (server,) = [p["pid"] for p in box.machine.status()["cards"][0]["processes"] if "mps" in p["name"]]
    os.kill(server, signal.SIGKILL)
    divvy.wait(job)
    check_views(divvy, job, "mps_failed")
    box.machine.sim("fault", "gpu0", "no-mps")
    for _ in range(2):
        failed = divvy.wait(divvy.submit("--mps", "--gpu-mem", "2G", *HOLD))["id"]
    check_views(divvy, failed, divvy.show(failed)["reason_code"])
    waiting = divvy.submit("--mps", "--gpu-mem", "2G", *HOLD)
    check_views(divvy, waiting, "card_no_mps")
    divvy.run("mode", "gpu0", "whole")
    check_views(divvy, waiting, "mps_not_shared")


def test_its_divvy_shows_a_job_that_bypassed_the_shim(box):
    require("initial PID namespace")
    box.machine.up("rtx4090")
    box.divvy.configure(SHARED + "sharing: {shim: on, bypass: end}\n")
    shutil.copy(SIMULATED / "libcuda.so.1", box.folder)
    job = box.divvy.start().submit("--gpu-mem", "2G", "--", "env", f"LD_LIBRARY_PATH={box.folder}", *HOLD[1:])
    box.divvy.wait(job)
    check_views(box.divvy, job, "shim_bypassed")


@pytest.mark.parametrize("driver", ["595.45.04", "615.71.09"])
def test_its_shares_run_on_after_an_upgrade_that_enables_the_shim(box, driver):
    divvy = box.divvy
    box.machine.up("--driver", driver, "rtx4090")
    divvy.configure(SHARED)
    divvy.programs, divvy.client = OLD, OLD / "divvy"
    divvy.start()
    old = start(divvy)
    held = divvy.submit("--hold", "--gpu-mem", "6G", "--gpu-compute", "0.3", "--", PROBE, "--json")
    divvy.stop()
    divvy.programs, divvy.client = harness.PROGRAMS, harness.PROGRAMS / "divvy"
    divvy.configure(SHARED + "sharing: {shim: on}\n")
    divvy.start()

    assert total_seen(divvy.run("run", "--gpu-mem", "6G", "--", PROBE, "--json").stdout) == 6 * GIB
    divvy.run("change", old, "--gpu-mem", "8G")
    assert divvy.run("attach", old, "--", PROBE, "--mem", "5G").returncode == 0
    divvy.run("release", held)
    check_views(divvy, held, "card_unscheduled")
    shown = divvy.show(old)
    assert (shown["state"], shown["attempt"], shown["reason"]) == ("running", 1, None)
    cancel(divvy, old)
    assert divvy.wait(held)["place"][0]["guarantee_ppm"] == 300000
    assert total_seen(divvy.run("logs", held).stdout) == 6 * GIB
