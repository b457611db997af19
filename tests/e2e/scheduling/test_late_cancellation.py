"""A job never runs again after `divvy cancel`, even if its command had already failed for a cause that reruns it."""

import shlex

import pytest

from growing_jobs import GIB, PROBE, SharedGpu
from harness import ENDED, until

WAIT_FOR = "until [ -e {} ]; do sleep 0.05; done"
# The job's options, and the arguments of divvy-sim that explain its failure.
CAUSES = {
    "cuda": ([], ["answer", "gpu0", "cuInit=999"]),
    "xid": (["--requeue-on-fault"], ["fault", "gpu0", "xid:48"]),
    "retries": (["--retries", "2"], []),
}


def slow_epilog(box):
    path = box.folder / "epilog"
    path.write_text(f"#!/bin/sh\ncd {shlex.quote(str(box.folder))}\ntouch in-epilog\n{WAIT_FOR.format('go')}\n")
    path.chmod(0o755)
    return f"epilog: {path}\n"


def failed_job_in_its_epilog(box, cause):
    options, fault = CAUSES[cause]
    box.machine.up("t4")
    box.divvy.configure("cards: {default: {pool: queue, mode: whole}}\n" + slow_epilog(box))
    divvy = box.divvy.start()
    job = divvy.submit("--gpus", "1", *options, "--", "sh", "-c", f"{WAIT_FOR.format('fail')}; exit 3")
    divvy.wait_state(job, "running")
    if fault:
        box.machine.sim(*fault)
    if cause == "xid":
        until(lambda: "is affected by this error" in divvy.said(), "divvyd has seen the fault")
    (box.folder / "fail").touch()
    until((box.folder / "in-epilog").exists, "the epilog runs")
    return job


def assert_ends_for_good(divvy, job):
    until(lambda: divvy.show(job)["state"] != "ending", "its attempt is over")
    shown = divvy.show(job)
    assert shown["state"] in ENDED and shown["attempt"] == 1, shown["reason"]
    return shown


@pytest.mark.parametrize("restart", [False, pytest.param(True, marks=pytest.mark.slow)])
@pytest.mark.parametrize("cause", CAUSES)
def test_during_the_epilog(box, cause, restart):
    job, divvy = failed_job_in_its_epilog(box, cause), box.divvy
    divvy.run("cancel", job)
    assert "is ending" in divvy.run("requeue", job, check=False).stderr
    if restart:
        divvy.kill()
        divvy.start()
    (box.folder / "go").touch()
    shown = assert_ends_for_good(divvy, job)
    assert shown["state"] == "failed"
    assert shown.get("retries") == (2 if cause == "retries" else None)


@pytest.mark.slow
@pytest.mark.parametrize("restart", [False, True])
@pytest.mark.parametrize("cause", CAUSES)
def test_while_divvyd_waits_for_the_driver(box, cause, restart):
    job, divvy = failed_job_in_its_epilog(box, cause), box.divvy
    box.machine.sim("fault", "gpu0", "hang")
    (box.folder / "go").touch()
    until(lambda: divvy.show(job)["state"] != "running", "divvyd has seen the exit")
    divvy.run("cancel", job)
    if restart:
        divvy.kill()
    box.machine.sim("fault", "gpu0", "none")
    if restart:
        divvy.start()
    assert_ends_for_good(divvy, job)


@pytest.mark.slow
@pytest.mark.parametrize("restart", [False, True])
def test_an_earlier_backup_is_restored(box, restart):
    job, divvy = failed_job_in_its_epilog(box, "retries"), box.divvy
    divvy.run("backup", "create")
    divvy.run("cancel", job)
    divvy.run("backup", "restore", "-y")
    until(divvy.answers, "divvyd has restarted")
    if restart:
        divvy.kill()
        divvy.start()
    (box.folder / "go").touch()
    assert divvy.wait(job)["attempt"] == 1


@pytest.mark.slow
def test_the_backup_was_made_during_a_requeue(box):
    job, divvy = failed_job_in_its_epilog(box, "retries"), box.divvy
    divvy.run("requeue", job)
    divvy.run("backup", "create")
    divvy.run("cancel", job)
    divvy.run("backup", "restore", "-y")
    until(divvy.answers, "divvyd has restarted")
    (box.folder / "go").touch()
    assert divvy.wait(job)["attempt"] == 1


@pytest.mark.slow
@pytest.mark.parametrize("repeat, attempts", [(False, 3), (True, 4)])
def test_a_requeue_that_a_restore_undid_costs_no_retry(box, repeat, attempts):
    job, divvy = failed_job_in_its_epilog(box, "retries"), box.divvy
    divvy.run("backup", "create")
    divvy.run("requeue", job)
    divvy.run("backup", "restore", "-y")
    until(divvy.answers, "divvyd has restarted")
    if repeat:
        divvy.run("requeue", job)
    (box.folder / "go").touch()
    assert divvy.wait(job)["attempt"] == attempts


@pytest.mark.slow
def test_a_borrower_that_failed_during_a_recall(box):
    gpu = SharedGpu(box, "polling", config=slow_epilog(box))
    borrows = "--gpu-mem", "4G", "--gpu-mem-max", "20G", "--recall-signal", "programs:USR1"  # the signal kills it
    job = gpu.divvy.submit(*borrows, "--", "sh", "-c", '"$0" --quiet --mem 16G --seconds 600; exit 3', PROBE)
    gpu.until(lambda: gpu.divvy.show(job).get("share_borrowed_bytes", 0) > 12 * GIB, "it borrows")
    waiter = gpu.submit("--gpu-mem", "10G")
    gpu.until((box.folder / "in-epilog").exists, "the epilog runs")
    gpu.divvy.run("cancel", job)
    (box.folder / "go").touch()
    assert_ends_for_good(gpu.divvy, job)
    waiter.reach("running")
