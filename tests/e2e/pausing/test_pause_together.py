"""Several paused jobs at once, and programs that notice when their processes are suspended."""

import contextlib
import ctypes
import os
import signal

import pytest

import pausing
from harness import until
from pausing import QOS, Job

PTRACE_DETACH, PTRACE_SEIZE = 17, 0x4206


def test_a_job_returns_while_a_colleagues_is_paused(box):
    divvy = pausing.start(box)
    first = Job(box, "first").ready().paused()
    second = Job(box, "second").ready().paused()
    divvy.run("resume", first.id)
    first.completes()
    divvy.run("resume", second.id)
    second.completes()


@pytest.mark.root
def test_a_resumed_job_pauses_the_one_that_it_preempts(box):
    divvy = pausing.start(box, config=QOS)
    urgent = Job(box, "urgent", "--qos", "urgent").ready().paused()
    training = Job(box, "training").ready()
    divvy.run("resume", urgent.id)
    urgent.completes()
    training.completes()


def test_shares_that_fill_the_gpu_all_return_before_a_new_one_starts(box):
    divvy = pausing.start(box, mode="shared")
    jobs = [Job(box, f"task{i}", "--gpu-mem", "7700M", mem="7G").ready() for i in range(3)]
    last = Job(box, "last", "--gpu-mem", "7700M")
    divvy.run("pause")
    divvy.run("resume")
    for job in jobs:
        job.continues()
    assert last.shown["state"] == "pending"


def test_a_new_job_takes_the_gpu_that_no_paused_job_needs(box):
    divvy = pausing.start(box, "rtx4090:2")
    training = Job(box, "training").ready().paused()
    Job(box, "guest").ready()
    divvy.run("resume", training.id)
    training.completes()


def test_cancelled_jobs_take_turns_to_save(box):
    divvy = pausing.start(box)
    jobs = [Job(box, name).ready().paused() for name in ("first", "second")]
    divvy.run("cancel", "--mine")
    for job in jobs:
        assert (divvy.wait(job.id)["state"], job.events) == ("cancelled", ["start", "saved"])


def has_begun_to_copy(job):
    with contextlib.suppress(FileNotFoundError):
        return job.file("pause")["out"]


def test_copies_at_the_same_time_share_the_hosts_free_ram(box):
    divvy = pausing.start(box, mode="shared")
    jobs = [Job(box, name, "--gpu-mem", "10G", mem="8G").ready() for name in ("first", "second")]
    pausing.set_free_ram(box, 64)  # a tenth of its 512 GiB must stay free
    box.machine.sim("fault", "gpu0", "checkpoint-hangs:checkpoint")
    divvy.ask("POST", f"/v1/jobs/{jobs[0].id}/pause", {})
    until(lambda: has_begun_to_copy(jobs[0]), "the first copy has begun")
    assert "the host's free RAM has no room" in divvy.run("pause", jobs[1].id).stderr


@pytest.mark.root
def test_a_preempted_job_is_requeued_when_its_pause_reaches_max_time(box):
    move = pausing.movable_clock(box)
    qos = QOS.replace("{preempt: pause}", "{preempt: pause, user_limits: {max_time: 1h}}")
    divvy = pausing.start(box, config="driver_timeout: 1d\n" + qos)
    training = Job(box, "training").ready()
    urgent = Job(box, "urgent", "--qos", "urgent", time="8h").ready()
    move(3700)
    divvy.wait_state(training.id, "pending")
    urgent.completes()
    training.completes(starts=2)


def test_a_job_that_its_owner_continues_by_hand_is_suspended_again(box):
    pausing.start(box)
    training = Job(box, "training").ready().paused()
    os.kill(training.pid, signal.SIGCONT)
    until(training.is_stopped, "it is suspended again")


def test_a_shell_with_job_control_does_not_see_its_program_stop(box):
    divvy = pausing.start(box)
    script = "set -m; sh -c 'touch began; until [ -e go ]; do sleep 0.05; done'; echo $? >status"
    job = divvy.submit("--", "bash", "-c", script)
    until((box.folder / "began").exists, "it runs")
    divvy.wait_state(job, "running")
    for cycle in range(1, 21):
        divvy.run("pause", job)
        until(lambda cycle=cycle: divvy.run("logs", job).stdout.count("SIGSTOP") == cycle, "it is suspended")
        divvy.run("resume", job)
        until(lambda cycle=cycle: divvy.run("logs", job).stdout.count("SIGCONT") == cycle, "it continues")
    (box.folder / "go").touch()
    divvy.wait(job)
    assert (box.folder / "status").read_text() == "0\n"


def ptrace(request, pid):
    return ctypes.CDLL(None).ptrace(ctypes.c_long(request), ctypes.c_long(pid), None, None) == 0


@pytest.mark.root
def test_a_job_under_a_debugger_stays(box):
    divvy = pausing.start(box)
    training = Job(box, "training").ready()
    assert ptrace(PTRACE_SEIZE, training.pid)
    assert "under a debugger" in divvy.run("pause", training.id).stderr
    until(lambda: ptrace(PTRACE_DETACH, training.pid), "the debugger has left")
    divvy.run("resume", training.id)
    training.completes()
