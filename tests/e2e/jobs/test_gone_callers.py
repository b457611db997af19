"""A waiting job leaves the queue when its `divvy run` or `srun` has exited, and only then."""

import contextlib
import os
import signal
import subprocess

import harness
import pytest
from harness import until

RUN = [harness.PROGRAMS / "divvy", "run", "--gpus", "2", "--time", "1h"]
SRUN = [harness.PROGRAMS / "srun/srun", "--gpus=2", "--time=60"]


@pytest.fixture
def start(box, divvy):
    """Job 1 has one of the two GPUs. Starts a command, and returns when its job waits."""
    divvy.wait_state(divvy.submit("--gpus", "1", "--time", "2h", "sleep", "600"), "running")
    with contextlib.ExitStack() as stack:

        def call(*command, job=2):
            null = subprocess.DEVNULL
            process = subprocess.Popen(command, env=divvy.env, cwd=box.folder, stdin=null, stdout=null, stderr=null)
            stack.enter_context(process)
            stack.callback(process.kill)
            until(lambda: divvy.known_state(job) == "pending", "the job waits")
            return process

        yield call


@pytest.mark.parametrize("command", [RUN, [*RUN, "--keep-on-hangup"], SRUN], ids=["run", "kept", "srun"])
def test_a_killed_caller_keeps_no_gpu_idle(divvy, start, command):
    caller = start(*command, "true")
    later = divvy.submit("--gpus", "1", "--time", "4h", "sleep", "600")
    assert divvy.show(later)["state"] == "pending"
    caller.kill()  # it stays a zombie
    divvy.wait_state(later, "running")
    job = divvy.show(2)
    assert job["state"] == "cancelled" and not job.get("start_wall_us")


def test_a_restart_keeps_a_living_caller_and_forgets_no_other(box, divvy, start):
    gone, later = start(*RUN, "true"), start(*RUN, "true", job=3)
    living = start(*RUN, "touch", "ran", job=4)
    divvy.submit("--hold", "true")  # once this is acknowledged, so is job 4, which may be visible sooner
    living.send_signal(signal.SIGSTOP)  # as after Ctrl-Z
    divvy.kill()
    gone.kill()
    gone.wait()
    divvy.start()
    divvy.wait_state(2, "cancelled")
    later.kill()
    divvy.wait_state(3, "cancelled")
    living.send_signal(signal.SIGCONT)
    divvy.run("cancel", 1)
    assert living.wait(harness.PATIENCE) == 0 and (box.folder / "ran").exists()


def test_no_other_exit_counts(box, divvy, start):
    parent = start("sh", "-c", 'nohup "$@" & echo $! >pid; wait', "sh", *RUN, "true")
    waiter = start(harness.PROGRAMS / "divvy", "wait", "2")
    for process in parent, waiter:
        process.kill()
        process.wait()
    os.kill(int((box.folder / "pid").read_text()), signal.SIGHUP)
    start(*RUN, "true", job=3).kill()
    divvy.wait_state(3, "cancelled")  # so divvyd has looked
    divvy.run("cancel", 1)
    divvy.wait_state(2, "completed")
