"""A result that may not have reached the disk is reported."""

import types

import pytest

import clocks
import failing_mounts
import harness
import host
from reboots import Boots

pytestmark = [pytest.mark.root, pytest.mark.slow]


@host.needs("FUSE mounts")
@pytest.mark.parametrize("option", ["--output", "--error"])
def test_an_error_from_closing_the_log_is_reported(box, option):
    box.machine.up("rtx4090")
    box.divvy.start()
    with failing_mounts.over_quota(box.folder / "log"):
        job = box.divvy.submit(option, box.folder / "log", "--", "sh", "-c", "echo 1 >&2")
        assert box.divvy.wait(job)["state"] == "completed"
        for command in "show", "why", "wait", "logs":
            done = box.divvy.run(command, job, check=False)
            said = " ".join((done.stdout + done.stderr).split())
            assert "could not be written completely: Disk quota exceeded" in said, command
            assert "wrote nothing" not in said


def crash_findings(divvy, **more):
    findings = divvy.json("doctor", check=False, **more)["findings"]
    return [" ".join(one["why"].split()) for one in findings if "host crashed" in one["why"]]


def test_the_jobs_that_ended_just_before_a_crash_are_named(box):
    divvy, clock = box.divvy, clocks.BothClocks(box)
    box.machine.up("rtx4090")
    boots = Boots(types.SimpleNamespace(box=box, divvy=divvy))
    divvy.start()
    early = divvy.wait(divvy.submit("--", "true"))["id"]
    clock.put_forward(100)
    clock.skip_boot_time(100)
    late = divvy.wait(divvy.submit("--", "true"))["id"]
    unseen = divvy.submit("--", "sh", "-c", "until [ -e go ]; do sleep 0.05; done")
    running = divvy.submit("--no-requeue", "--", "sleep", "600")
    for job in unseen, running:
        divvy.wait_state(job, "running")
    divvy.kill()
    divvy.start()  # only divvyd has died
    assert crash_findings(divvy) == []

    harness.run("kill", "-STOP", divvy.daemon.pid)
    (box.folder / "go").touch()
    harness.until((divvy.root / f"var/lib/divvy/jobs/{unseen}.1/exit").exists, "the job has ended")
    boots.boot()
    divvy.start()
    assert [divvy.wait(job)["state"] for job in (late, unseen, running)] == ["completed", "completed", "lost"]
    noted = [job for job in (early, late, unseen, running) if "may be incomplete" in divvy.notes(job)]
    assert noted == [late, unseen]
    assert "may be incomplete" in divvy.run("logs", late).stderr
    assert f"jobs {late}-{unseen} had ended" in crash_findings(divvy)[0]
    assert crash_findings(divvy, user=65534) == []
    clock.put_forward(4 * 24 * 3600)
    assert crash_findings(divvy) == []


def test_an_orderly_reboot_is_no_crash(box):
    box.machine.up("rtx4090")
    boots = Boots(types.SimpleNamespace(box=box, divvy=box.divvy))
    box.divvy.start()
    job = box.divvy.wait(box.divvy.submit("--", "true"))["id"]
    box.divvy.stop()
    boots.new_id()
    box.divvy.start()
    assert (box.divvy.notes(job), crash_findings(box.divvy)) == ("", [])
