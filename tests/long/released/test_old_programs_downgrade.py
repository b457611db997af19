"""An upgrade and the guide's downgrade while work runs, with 0.4.0 or later. It is run as test_old_programs.py is."""

import os
import pathlib

import pytest

import harness
from frozen_projects import Project
from services import Services, free_port, request

OLD = pathlib.Path(os.environ["DIVVY_RELEASED"]).resolve() / "src"
CONFIG = "mode_hold: 0s\ngpus:\n  default: {pool: queue, mode: whole}\nservices: {gpus: 1}\n"
QUIET = "--output", "/dev/null"
BEFORE_0_5 = os.environ["DIVVY_RELEASE"] == "a5f721b2"
BEFORE_0_6 = BEFORE_0_5 or os.environ["DIVVY_RELEASE"] == "20566477"


def only_before_0_6(test):
    """The test is of a feature that 0.5.0 lacks."""
    return test if BEFORE_0_6 else None


def install(divvy, programs):
    divvy.programs, divvy.client = programs, programs / "divvy"


def restore_the_upgrades_copy(divvy):
    copy = max((divvy.root / "var/lib/divvy/backup").glob("divvy.db.*"))
    divvy.run("backup", "restore", "--yes", copy)


class Work:
    """Jobs that count their starts, and run until they are given an exit status."""

    def __init__(self, box):
        self.divvy, self.folder = box.divvy, box.folder

    def submit(self, name, *options):
        script = "echo >>$0.starts; until [ -s $0.status ]; do sleep 0.1; done; exit $(cat $0.status)"
        return self.divvy.submit(*options, "--mem", "50M", "--cpus", "0.1", *QUIET, "--", "sh", "-c", script, name)

    def start(self, name, *options):
        job = self.submit(name, *options)
        self.divvy.wait_state(job, "running")
        return job

    def end(self, name, job, status=0):
        (self.folder / f"{name}.status").write_text(str(status))
        assert self.divvy.wait(job)["exit_status"] == status
        assert (self.folder / f"{name}.starts").read_text() == "\n"


@pytest.mark.root
def test_an_upgrade_and_the_guides_downgrade_while_work_runs(box):
    divvy, work, port = box.divvy, Work(box), free_port()
    box.machine.up("a100-80gb:4")
    divvy.configure(CONFIG)
    install(divvy, OLD)
    divvy.start()
    service = Services(divvy).apply(gpus=1, listen=port)
    replica = service.wait_ready(1)[0]["job"]
    divvy.run("book", "--gpus", "1", "--from", "now+24h", "--time", "1h")
    lasting, failing = work.start("lasting", "--gpus", "1", "--time", "1h"), work.start("failing")
    started_between = work.submit("started-between", "--dependency", f"afternotok:{failing}")
    ran_between, waiting = work.submit("ran-between", "--hold"), work.submit("waiting", "-d", f"afterok:{lasting}")

    def lasting_state():
        bookings = [(one["id"], one["from_wall_us"]) for one in divvy.json("book", "list")["bookings"]]
        job = divvy.show(lasting)
        assert bookings and request(port).json()["job"] == replica == service.wait_ready(1)[0]["job"]
        return bookings, job["state"], job["attempt"], job["start_wall_us"], divvy.show(waiting)["state"]

    before = lasting_state()
    divvy.stop()
    install(divvy, harness.PROGRAMS)
    divvy.start()
    assert lasting_state() == before
    assert divvy.show(waiting)["hold"] is None
    work.end("failing", failing, 3)
    divvy.run("release", ran_between)
    work.end("ran-between", ran_between)
    divvy.wait_state(started_between, "running")
    newer, lost = work.start("newer"), work.submit("lost", "--hold")
    divvy.run("lease", "gpu3", "--time", "1h")
    leases = [one["id"] for one in divvy.json("lease", "list")["leases"]]

    divvy.stop()
    restore_the_upgrades_copy(divvy)
    install(divvy, OLD)
    divvy.start()
    assert lasting_state() == before
    assert [one["id"] for one in divvy.json("lease", "list")["leases"]] == leases
    assert [divvy.show(job)["exit_status"] for job in (failing, ran_between)] == [3, 0]
    assert divvy.known_state(lost) is None and divvy.show(waiting)["hold"]
    divvy.run("release", "--after-restore")
    for name, job in ("newer", newer), ("started-between", started_between), ("lasting", lasting), ("waiting", waiting):
        work.end(name, job)
    assert divvy.submit(*QUIET, "--", "true") > lost
    divvy.run("backup", "create", box.folder / "copy.db")

    divvy.stop()
    install(divvy, harness.PROGRAMS)
    divvy.start()
    assert divvy.show(newer)["state"] == "completed" and request(port).json()["job"] == replica


def test_a_personal_queue_goes_back_as_its_guide_says(box):
    divvy, work = box.divvy, Work(box)
    box.machine.up("rtx4090")
    install(divvy, OLD)
    divvy.run("start")
    running = work.start("running", "--gpus", "1")
    waiting = work.submit("waiting", "--gpus", "1")
    install(divvy, harness.PROGRAMS)
    divvy.run("stop")  # as the guide says for an installation in another environment
    divvy.run("start")
    newer = work.start("newer")

    divvy.run("stop")
    copy = next(one["file"] for one in divvy.json("backup")["backups"] if one["kind"] == "migration")
    divvy.run("backup", "restore", "--yes", copy)
    install(divvy, OLD)
    divvy.run("start")
    divvy.run("release", "--after-restore")
    for name, job in ("newer", newer), ("running", running), ("waiting", waiting):
        work.end(name, job)


@only_before_0_6
def test_the_released_daemon_refuses_to_freeze(box):
    divvy = box.divvy
    box.machine.up("a100-80gb")
    divvy.programs = OLD
    divvy.start()
    project = Project(divvy, box.folder / "project")
    project.commit({"train.sh": "false", "jobs": "-- sh train.sh\n"})
    divvy.run("submit", "--batch", "jobs", cwd=project.path)
    divvy.wait(1)
    for words in "-- sh train.sh", "--batch jobs", "--again 1", "--again 1 --failed", "--again 1 --sweep":
        done = divvy.run("submit", "--freeze", *words.split(), cwd=project.path, check=False)
        assert done.returncode != 0 and (BEFORE_0_5 or "too old for --freeze" in done.stderr)
    assert divvy.known_state(2) is None
