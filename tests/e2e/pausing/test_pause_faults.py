"""A job that is leaving its GPU, is out or is returning survives whatever happens meanwhile.

A copy is held in its middle by a fault of the simulator, so no test depends on how long it takes.
"""

import os
import pathlib
import resource
import signal

import pytest

import harness
import pausing
from harness import until
from kill_world import World, comm
from pausing import QOS, Job
from queries import look
from reboots import Boots

pytestmark = pytest.mark.slow

CHECKPOINTER = "divvy-checkpoin"  # as the kernel shortens it
PHASES = "leaving", "out", "returning"


def ask(job, verb):
    """Unlike the command, it does not wait for the move."""
    status, answer = job.divvy.ask("POST", f"/v1/jobs/{job.id}/{verb}", {})
    assert status == 200, answer


def bring_to(job, phase):
    """Pauses it, and returns in that phase. `let_go` ends a copy."""
    sim = job.box.machine.sim
    if phase == "leaving":
        before = job.resident_kib()
        sim("fault", "gpu0", "checkpoint-ram:4", "checkpoint-hangs:checkpoint")
        ask(job, "pause")
        until(lambda: job.resident_kib() > before + 4096, "the copy has begun")
        return job
    job.paused()
    if phase == "returning":
        sim("fault", "gpu0", "checkpoint-hangs:restore")
        ask(job, "resume")
        until(job.is_on_gpu, "the copy back has begun")
    return job


def let_go(box):
    box.machine.sim("fault", "gpu0", "none")


def supervisor_of(job):
    return job.file("started")["supervisor"]["pid"]


def checkpointer_of(job):
    supervisor = supervisor_of(job)
    children = pathlib.Path(f"/proc/{supervisor}/task/{supervisor}/children").read_text().split()
    return next(int(pid) for pid in children if comm(pid) == CHECKPOINTER and harness.lives(pid))


def lends_its_gpu_and_completes(job):
    """Whatever has happened, a whole further cycle works."""
    job.divvy.run("resume", job.id, check=False)
    job.continues().paused()
    guest = Job(job.box, "guest", mem="20G").ready()
    job.divvy.run("resume", job.id)
    guest.completes()
    job.completes()


# ---- processes are killed or stopped ----


def restart(job):
    job.divvy.kill()
    job.divvy.start()


DISTURBANCES = {
    "child killed": lambda job: os.kill(checkpointer_of(job), signal.SIGKILL),
    "child stopped": lambda job: os.kill(checkpointer_of(job), signal.SIGSTOP),
    "program stopped": lambda job: os.kill(job.pid, signal.SIGSTOP),
    "restart": restart,
    "reload": lambda job: job.divvy.run("reload"),
}


@pytest.mark.parametrize("phase", PHASES)
@pytest.mark.parametrize("disturb", DISTURBANCES.values(), ids=DISTURBANCES)
def test_a_disturbance_costs_nothing(box, disturb, phase):
    pausing.start(box)
    training = bring_to(Job(box, "training").ready(), phase)
    disturb(training)
    let_go(box)
    if phase != "returning":
        until(lambda: "has left" in training.reason or "was killed" in training.reason, "the move has ended")
    lends_its_gpu_and_completes(training)


@pytest.mark.parametrize("call", ["lock", "checkpoint", "restore", "unlock", "get-state"])
def test_a_call_that_hangs_ends_the_job_and_frees_the_gpu(box, call):
    move = pausing.movable_clock(box)
    divvy = pausing.start(box, config="driver_timeout: 1d\n")
    lost = Job(box, "lost", time="1d").ready()
    if call in ("restore", "unlock"):
        lost.paused()
    box.machine.sim("fault", "gpu0", f"checkpoint-hangs:{call}")
    ask(lost, "resume" if call in ("restore", "unlock") else "pause")
    until(lambda: move(5) or divvy.known_state(lost.id) in harness.ENDED, "it ends", every=0.1)
    assert lost.shown["state"] == "failed" and "did not answer in time" in lost.reason
    assert "do not leave gpu0" in divvy.run("status").stdout
    Job(box, "next", mem="20G").ready().completes()
    until(lambda: CHECKPOINTER not in map(comm, divvy.processes()), "no child is left")


@pytest.mark.parametrize("phase", PHASES)
def test_a_killed_supervisor_leaves_nothing_behind(box, phase):
    divvy = pausing.start(box)
    lost = bring_to(Job(box, "lost").ready(), phase)
    guest = Job(box, "guest", mem="20G")
    if phase == "out":
        guest.ready()
    left = lost.pid, checkpointer_of(lost)
    os.kill(supervisor_of(lost), signal.SIGKILL)
    assert divvy.wait(lost.id)["state"] == "lost"
    until(lambda: not any(harness.lives(str(pid)) for pid in left), "its processes are gone")
    guest.ready().completes()


def test_a_program_that_is_killed_while_it_is_out_does_not_bar_the_gpu(box):
    divvy = pausing.start(box)
    killed = Job(box, "killed").ready().paused()
    os.kill(killed.pid, signal.SIGKILL)
    divvy.run("resume", killed.id)
    (box.folder / "killed.go").touch()
    assert divvy.wait(killed.id)["exit_status"] == 128 + signal.SIGKILL
    lends_its_gpu_and_completes(Job(box, "training").ready())


# ---- divvyd loses its state ----


@pytest.mark.parametrize("phase", ["leaving", "returning"])
def test_a_move_that_ends_without_divvyd_is_taken_up(box, phase):
    divvy = pausing.start(box)
    training = bring_to(Job(box, "training").ready(), phase)
    divvy.kill()
    let_go(box)
    is_out = phase == "leaving"
    until(lambda: training.file("pause-state").get("out", False) == is_out, "the move has ended")
    divvy.start()
    lends_its_gpu_and_completes(training)


@pytest.mark.parametrize("phase", ["leaving", "returning"])
def test_a_failed_commit_is_made_up_for(box, phase):
    box.divvy.under = ["sh", "-c", 'trap "" XFSZ; exec "$@"', "sh"]
    divvy = pausing.start(box)
    training = bring_to(Job(box, "training").ready(), phase)
    before = len(divvy.said())
    unlimited = resource.prlimit(divvy.daemon.pid, resource.RLIMIT_FSIZE)
    resource.prlimit(divvy.daemon.pid, resource.RLIMIT_FSIZE, (16384, unlimited[1]))  # room for the log only
    let_go(box)
    until(lambda: "disk I/O" in divvy.said()[before:], "a commit fails")
    resource.prlimit(divvy.daemon.pid, resource.RLIMIT_FSIZE, unlimited)
    if phase == "leaving":
        training.says("has left")
    until(lambda: divvy.run("submit", "--", "true", check=False).returncode == 0, "divvyd writes again")
    lends_its_gpu_and_completes(training)


@pytest.mark.parametrize("phase", PHASES)
def test_a_backup_from_before_the_pause(box, phase):
    divvy = pausing.start(box)
    training = Job(box, "training").ready()
    divvy.run("backup", "create", "copy.db")
    bring_to(training, phase)
    divvy.run("backup", "restore", "--yes", "copy.db")
    let_go(box)
    if phase != "returning":
        training.says("has left")
    lends_its_gpu_and_completes(training)


@pytest.mark.parametrize("qos", ["normal", "urgent"])
def test_a_backup_that_lacks_the_guest(box, qos):
    divvy = pausing.start(box, config=QOS)
    training = Job(box, "training").ready()
    divvy.run("backup", "create", "copy.db")
    if qos == "normal":
        training.paused()
    guest = Job(box, "guest", "--qos", qos).ready()
    divvy.run("backup", "restore", "--yes", "copy.db")
    divvy.run("resume", training.id, check=False)
    training.says("has left")
    look(divvy)
    assert not training.is_on_gpu()
    guest.completes()
    training.completes()


@pytest.mark.parametrize("phase", ["returning", "back", "out again"])
def test_a_backup_from_the_pause(box, phase):
    divvy = pausing.start(box)
    training = Job(box, "training").ready().paused()
    divvy.run("backup", "create", "copy.db")
    if phase == "returning":
        bring_to(training, phase)
    else:
        divvy.run("resume", training.id)
        training.continues()
    if phase == "out again":
        training.paused()
    divvy.run("backup", "restore", "--yes", "copy.db")
    if phase != "out again":
        waiting = divvy.submit("--gpus", 1, "--", "true")
        look(divvy)
        assert divvy.show(waiting)["state"] == "pending"
    let_go(box)
    lends_its_gpu_and_completes(training)


@pytest.mark.root
@pytest.mark.parametrize("phase", PHASES)
def test_after_a_reboot_it_starts_again_and_only_its_owner_ends_its_pause(phase):
    with World() as w:
        w.box.machine.sim("down")
        boots = Boots(w)
        divvy = pausing.start(w.box)
        training = bring_to(Job(w.box, "training", "--retries", 1).ready(), phase)
        boots.boot()
        let_go(w.box)
        pausing.set_free_ram(w.box)
        (w.box.folder / "training.out").unlink()
        divvy.start()
        if phase != "returning":
            assert divvy.wait_state(training.id, "pending")["paused"]
            Job(w.box, "guest", mem="20G").ready().completes()
            divvy.run("resume", training.id)
        training.ready().paused()
        divvy.run("resume", training.id)
        training.completes(starts=2)
        assert 0 <= sum(line["held_card_hours"] for line in divvy.json("usage")["lines"]) < 1


# ---- commands in the middle of a copy ----


@pytest.mark.parametrize("phase", ["leaving", "returning"])
def test_a_job_that_is_cancelled_during_a_copy_saves(box, phase):
    divvy = pausing.start(box)
    training = bring_to(Job(box, "training").ready(), phase)
    guest = Job(box, "guest", mem="20G")
    ask(training, "cancel")
    let_go(box)
    assert (divvy.wait(training.id)["state"], training.events) == ("cancelled", ["start", "saved"])
    guest.ready().completes()


@pytest.mark.parametrize("phase", ["leaving", "returning"])
def test_a_copy_uses_none_of_the_jobs_time(box, phase):
    move = pausing.movable_clock(box)
    divvy = pausing.start(box, config="driver_timeout: 1d\n")
    training = Job(box, "training", mem="20G", time="10m").ready()
    move(530)
    bring_to(training, phase)
    move(75)
    let_go(box)
    if phase == "leaving":
        training.says("has left")
        divvy.run("resume", training.id)
    training.continues()
    assert training.events == ["start"]
    move(120)
    divvy.run("signal", "CONT", training.id, check=False)  # the supervisor's timer has not moved
    assert (divvy.wait(training.id)["state"], training.events) == ("timeout", ["start", "saved"])


def test_resume_while_it_leaves(box):
    pausing.start(box)
    training = bring_to(Job(box, "training").ready(), "leaving")
    ask(training, "resume")
    let_go(box)
    training.continues().completes()


def test_pause_while_it_returns(box):
    divvy = pausing.start(box)
    training = bring_to(Job(box, "training").ready(), "returning")
    ask(training, "pause")
    guest = Job(box, "guest", mem="20G")
    let_go(box)
    guest.ready().completes()
    assert training.is_stopped()
    divvy.run("resume", training.id)
    training.completes()


@pytest.mark.root
@pytest.mark.parametrize("phase", ["leaving", "returning"])
def test_an_urgent_job_that_comes_during_a_copy_stops_nothing(box, phase):
    divvy = pausing.start(box, config=QOS)
    training = bring_to(Job(box, "training").ready(), phase)
    urgent = Job(box, "urgent", "--qos", "urgent", mem="20G")
    look(divvy)
    let_go(box)
    urgent.ready().completes()
    divvy.run("resume", training.id, check=False)
    training.completes()


def test_nothing_is_launched_on_a_shared_gpu_during_a_restore(box):
    divvy = pausing.start(box, mode="shared")
    training = bring_to(Job(box, "training", "--gpu-mem", "8G").ready(), "returning")
    neighbor = Job(box, "neighbor", "--gpu-mem", "8G")
    divvy.wait_state(neighbor.id, "starting")
    for disturb in lambda _: None, restart:
        disturb(training)
        look(divvy)
        divvy.wait(divvy.submit("--", "true"))
        assert neighbor.events == []
    let_go(box)
    neighbor.ready().completes()
    training.completes()
