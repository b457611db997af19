"""How a job ends: who is told, who has time to save, and what is said of it."""
import json
import os
import pathlib
import shutil
import signal
import struct
import sys

import pytest

import harness
import host
from harness import until
from supervisor import SECOND, SIGNAL, Client, attached, attempt  # noqa: F401

needs_root = pytest.mark.root

CONFIG = """
mode_hold: 0s
kill_wait: {wait}
cards:
  default: {{pool: queue, mode: auto}}
qos:
  urgent: {{priority: 10, preempts: [spare]}}
  spare: {{preempt: requeue}}
"""

# Writes what befalls it; a signal that comes while it saves would be seen as another line.
WORKER = """
import os, signal, sys, time
name, ignores = sys.argv[1], len(sys.argv) > 2
def say(word):
    with open("log", "a") as log:
        log.write(f"{name} {word}\\n")
def told(number, _):
    say(signal.Signals(number).name)
    while ignores or not os.path.exists("go"):
        time.sleep(0.02)
    say("saved")
    os._exit(0)
for number in signal.SIGTERM, signal.SIGUSR1, signal.SIGINT:
    signal.signal(number, told)
with open("pids", "a") as pids:
    pids.write(f"{os.getpid()}\\n")
say("up")
while True:
    signal.pause()
"""

# Below a shell, below two, and in a session of its own that nobody waits for.
WRAPPED = """#!/bin/bash
setsid {python} worker.py own {how} &
bash -c '{python} worker.py two {how}; echo two goes on >>log' &
{python} worker.py one {how}
echo one goes on >>log
"""
WORKERS = ("one", "own", "two")


# ---- the four ways that a queue has ---------------------------------------------


@pytest.fixture
def start(box):
    """start(wait, how) runs that script, and gives its number once all three workers are up."""
    box.machine.up("a100-80gb:1")
    (box.folder / "worker.py").write_text(WORKER)

    def begin(wait="1h", how=""):
        box.divvy.configure(CONFIG.format(wait=wait))
        box.divvy.start()
        until(lambda: box.divvy.json("status")["cards_queue"] == 1, "the card is seen")
        script = box.folder / "job.sh"
        script.write_text(WRAPPED.format(python=sys.executable, how=how))
        job = box.divvy.submit("--gpus", "1", "--qos", "spare", script, cwd=box.folder)
        until(lambda: said(box).count("up") == 3, "its workers run")
        return job
    return begin


def said(box, who=""):
    """What the workers wrote, or one of them."""
    log = box.folder / "log"
    lines = log.read_text().splitlines() if log.exists() else []
    return [line.split(" ", 1)[1] for line in lines if line.startswith(who)]


def limit(box, job):
    box.divvy.limit(job)


def cancel(box, job):
    box.divvy.run("cancel", job)


def requeue(box, job):
    box.divvy.run("requeue", job)


def preempt(box, _job):
    box.divvy.submit("--gpus", "1", "--qos", "urgent", "-o", "/dev/null", "--", "sleep", "1000")


WAYS = [pytest.param(limit, "timeout", id="limit"), pytest.param(cancel, "cancelled", id="cancel"),
        pytest.param(requeue, None, id="requeue"), pytest.param(preempt, None, id="preempt")]


def assert_ended(box, job, state):
    """In that state; without one it went back to the queue, and the same attempt is over."""
    if state:
        assert box.divvy.wait(job)["state"] == state
    else:
        until(lambda: box.divvy.show(job)["state"] == "pending" or box.divvy.show(job)["attempt"] == 2,
              "it is back in the queue")


@needs_root
@pytest.mark.parametrize("end, state", WAYS)
@pytest.mark.slow
def test_who_saves_on_term_is_let_finish(box, start, end, state):
    job = start()
    end(box, job)
    until(lambda: said(box).count("SIGTERM") == 3, "all workers are told")
    shown = box.divvy.show(job)
    assert shown["state"] in ("running", "ending") and shown["attempt"] == 1  # it has its card
    (box.folder / "go").touch()
    assert_ended(box, job, state)
    for worker in WORKERS:
        assert said(box, worker)[:3] == ["up", "SIGTERM", "saved"]


@needs_root
@pytest.mark.parametrize("end, state", WAYS)
@pytest.mark.slow
def test_who_ignores_term_is_killed(box, start, end, state):
    job = start(wait="1s", how="ignores")
    pids = (box.folder / "pids").read_text().split()
    end(box, job)
    assert_ended(box, job, state)
    assert not [pid for pid in pids if harness.lives(pid)]
    for worker in WORKERS:
        assert said(box, worker)[:2] == ["up", "SIGTERM"] and "saved" not in said(box, worker)


# ---- the others, with the supervisor alone ----------------------------------------


@pytest.fixture
def job(attempt):  # noqa: F811
    """job(…) starts the same script; nothing but its workers' own end ends it for an hour."""
    def begin(start=None, **more):
        (attempt.work / "worker.py").write_text(WORKER)
        script = WRAPPED.format(python=sys.executable, how="")
        start = start or (lambda *argv, **rest: attempt.write(*argv, **rest).start())
        more["job"] = {"script": script, **more.get("job", {})}
        client = start("job.sh", **{"kill_grace_us": 3600 * SECOND, **more})
        return client
    attempt.up = lambda: until(lambda: attempt.output("log").count("up") == 3, "its workers run")
    attempt.begin = begin
    return attempt


def saves(job, sig, workers=WORKERS):
    """They are told by that signal alone, and finish; gives how the job ended."""
    until(lambda: job.output("log").count(sig) == len(workers), "all workers are told")
    (job.work / "go").touch()
    end = job.finish()
    for worker in workers:
        lines = [line for line in job.output("log").splitlines() if line.startswith(worker)]
        assert lines == [f"{worker} up", f"{worker} {sig}", f"{worker} saved"]
    return end["kind"], end["value"]


def test_a_shutdown_leaves_time_to_save(job):
    job.begin()
    job.up()
    job.process.terminate()
    assert saves(job, "SIGTERM") == ("interrupted", 0)


def test_a_task_that_fails_leaves_the_others_time(job):
    job.begin(tasks=2, job={"script": "#!/bin/bash\n[ $DIVVY_TASK_ID = 0 ] || {\n"
                            "until [ -e fail ]; do sleep 0.02; done; exit 3\n}\n"
                            f"{WRAPPED.format(python=sys.executable, how='').partition(chr(10))[2]}"})
    job.up()
    (job.work / "fail").touch()
    assert saves(job, "SIGTERM") == ("exited", 3)


def test_the_notice_before_a_preemption_leaves_time(job):
    job.begin()
    job.up()
    (job.dir / ".stop").write_text(json.dumps(
        {"v": 1, "reason": "preempt", "signal": signal.SIGUSR1, "grace_us": 3600 * SECOND}))
    (job.dir / ".stop").rename(job.dir / "stop")
    assert saves(job, "SIGUSR1") == ("cancelled", 0)


def test_a_shutdown_does_not_wait_for_that_notice(attempt):  # noqa: F811
    attempt.write("sh", "-c", "trap 'echo asked' USR1; trap 'echo warned; exit' TERM; echo up;"
                  " while :; do sleep 0.02; done").start()
    attempt.says("up")
    (attempt.dir / ".stop").write_text(json.dumps(
        {"v": 1, "reason": "preempt", "signal": signal.SIGUSR1, "grace_us": 3600 * SECOND}))
    (attempt.dir / ".stop").rename(attempt.dir / "stop")
    attempt.says("asked")
    attempt.process.terminate()
    assert attempt.finish()["text"] == "preempted"
    said = attempt.output().splitlines()  # the shell may tell of its own sleep's end, too
    assert [line for line in said if line in ("up", "asked", "warned")] == ["up", "asked", "warned"]


def test_the_signal_before_the_limit_leaves_the_time_until_it(job):
    script = WRAPPED.format(python=sys.executable, how="").replace(">>log", ">>shells") + "wait\n"
    job.begin(job={"script": script, "limit_us": 7200 * SECOND, "signal": "USR1", "signal_before_us": 3600 * SECOND})
    job.up()
    job.limit(3600 * SECOND)
    assert saves(job, "SIGUSR1") == ("exited", 0)
    assert sorted(job.output("shells").splitlines()) == ["one goes on", "two goes on"]


@pytest.mark.parametrize("pty", [False])
def test_a_client_that_is_told_to_end_passes_it_on(job, pty):
    path = job.begin(lambda *argv, **more: attached(job, *argv, pty=pty, **more))
    null = os.open(os.devnull, os.O_RDWR)
    client = Client(path, pty=pty, fds=() if pty else (null, null, null))
    job.up()
    client.send(SIGNAL, struct.pack("I", signal.SIGTERM))
    assert saves(job, "SIGTERM") == ("signaled", signal.SIGTERM)
    os.close(null)


@pytest.mark.parametrize("pty", [False, True])
def test_cancel_of_an_attached_job_leaves_time(job, pty):
    job.under = host.without("sys_ptrace")
    path = job.begin(lambda *argv, **more: attached(job, *argv, pty=pty, **more))
    null = os.open(os.devnull, os.O_RDWR)
    client = Client(path, pty=pty, fds=() if pty else (null, null, null))
    job.up()
    job.stop()
    assert saves(job, "SIGTERM") == ("cancelled", 0)
    assert client.until_exit()[1]["kind"] == "cancelled"
    os.close(null)


# Cannot stop until the FIFO is opened, like a shell that gets no CPU time on a busy machine.
SLOW_SHELL = """
import os, subprocess, sys
worker = subprocess.Popen([sys.argv[1], "worker.py", "one"])
os.mkfifo("fifo")
os.posix_spawn("/bin/true", ["true"], {}, file_actions=[
    (os.POSIX_SPAWN_OPEN, 8, "blocked", os.O_CREAT, 0o644), (os.POSIX_SPAWN_OPEN, 9, "fifo", os.O_RDONLY, 0)])
worker.wait()
"""


def test_a_shell_that_is_slow_to_stop_does_not_hang_up_its_program(job):
    (job.work / "worker.py").write_text(WORKER)
    (job.work / "bin").mkdir()
    shell = shutil.copy(sys.executable, job.work / "bin/sh")
    # Leads the copy to the library of a Python that was installed under another prefix.
    (job.work / "pyvenv.cfg").write_text(f"home = {pathlib.Path(sys.executable).resolve().parent}\n")
    path = attached(job, str(shell), "-c", SLOW_SHELL, sys.executable, pty=True, kill_grace_us=3600 * SECOND)
    client = Client(path, pty=True)
    pid = str(job.started()["tasks"][0]["process"]["pid"])
    until(lambda: "up" in job.output("log") and (job.work / "blocked").exists(), "the shell is blocked")
    job.stop()
    until(lambda: "SIGTERM" in job.output("log"), "the worker is told")
    with open(job.work / "fifo", "r+b", buffering=0):
        until(lambda: not harness.lives(pid) or ") T " in pathlib.Path("/proc", pid, "stat").read_text(), "the shell stops")
    assert saves(job, "SIGTERM", ["one"]) == ("cancelled", 0)
    assert client.until_exit()[1]["kind"] == "cancelled"


# ---- #SBATCH --signal: who gets it before the limit ---------------------------------


LISTENS = """#!/bin/bash
trap 'echo shell told >>log; wait' USR1
{python} worker.py one &
bash -c '{python} worker.py two; echo two goes on >>log' &
(setsid {python} worker.py own; echo own goes on >>log) &
wait
"""


@pytest.mark.parametrize("whom, shell", [("programs", False), ("shell", True)])
def test_a_signal_is_for_the_programs_or_for_the_shell(attempt, whom, shell):  # noqa: F811
    (attempt.work / "worker.py").write_text(WORKER)
    (attempt.work / "go").touch()
    attempt.write("job.sh", job={
        "script": LISTENS.format(python=sys.executable), "limit_us": 7200 * SECOND,
        "signal": "USR1", "signal_before_us": 3600 * SECOND, "signal_to": whom}).start()
    until(lambda: attempt.output("log").count("up") == 3, "its workers run")
    attempt.limit(3600 * SECOND)
    if shell:
        until(lambda: "shell told" in attempt.output("log"), "the shell is told")
        assert "SIGUSR1" not in attempt.output("log")
        return
    end = attempt.finish()
    assert (end["kind"], end["value"]) == ("exited", 0)
    said = attempt.output("log").splitlines()
    assert sorted(said) == sorted([f"{worker} {word}" for worker in WORKERS
                                   for word in ("up", "SIGUSR1", "saved")]
                                  + ["two goes on", "own goes on"])


@needs_root
@pytest.mark.slow
def test_steps_get_it_and_the_script_goes_on(divvy, box):
    (box.folder / "worker.py").write_text(WORKER)
    (box.folder / "go").touch()
    (box.folder / "job.sh").write_text(
        "#!/bin/bash\n#SBATCH --time=10 --signal=USR1@597 --ntasks=2 -o /dev/null\n"
        f"sleep 1000 & srun bash -c '{sys.executable} worker.py $SLURM_PROCID; echo $?-in-step >>log'\n"
        "echo after $? >>log; kill %1 && echo alive >>log\n")
    job = divvy.submit(box.folder / "job.sh", cwd=box.folder)
    assert divvy.wait(job)["state"] == "completed"
    log = (box.folder / "log").read_text().splitlines()
    assert log.count("0-in-step") == 2 and log[-2:] == ["after 0", "alive"]
    for process in "01":
        assert said(box, process + " ") == ["up", "SIGUSR1", "saved"]
