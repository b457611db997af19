"""A pause lasts until `divvy resume`: through a time limit, a preemption, a crash, a restore and an upgrade."""

import os
import pathlib
import signal

import pytest

import harness
from harness import until

PROGRAM = "trap 'echo saved >>events' USR1; echo $$ >pid; echo start >>events; while :; do sleep 0.05; done"
CONFIG = """
kill_wait: 5s
cards: {default: {pool: queue, mode: whole}}
qos:
  normal: {preempt: requeue}
  urgent: {priority: 10, preempts: [normal]}
"""


@pytest.fixture
def divvy(box):
    box.machine.up("rtx4090")
    box.divvy.configure(CONFIG)
    return box.divvy.start()


def events(box):
    file = box.folder / "events"
    return file.read_text().split() if file.exists() else []


def is_stopped(box):
    pid = (box.folder / "pid").read_text().strip()
    return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2].startswith("T")


def running_job(box, *options):
    job = box.divvy.submit("--gpus", 1, "--time", "1h", *options, "--", "bash", "-c", PROGRAM)
    until(lambda: events(box), "it has started")
    box.divvy.wait_state(job, "running")
    return job


def paused_job(box, *options):
    job = running_job(box, *options)
    box.divvy.run("signal", "STOP", job)
    until(lambda: is_stopped(box), "it is stopped")
    return job


def assert_it_waits_for_resume(box, job):
    divvy = box.divvy
    divvy.wait_state(job, "pending")
    divvy.wait(divvy.submit("--gpus", 1, "--", "true"))
    shown = divvy.show(job)
    assert (shown["state"], shown["paused"], events(box).count("start")) == ("pending", True, 1)
    assert f"divvy resume {job}" in shown["reason"]
    assert f"divvy resume {job}" in divvy.run("release", job, check=False).stderr
    divvy.run("resume", job)
    until(lambda: events(box).count("start") == 2, "it has started again")
    assert not is_stopped(box)


def test_it_lasts_through_a_time_limit_and_a_crash(box, divvy):
    job = paused_job(box, "--retries", 3)
    divvy.limit(job)
    divvy.wait_state(job, "pending")
    divvy.kill()
    divvy.start()
    assert_it_waits_for_resume(box, job)


def test_it_lasts_through_a_preemption(box, divvy):
    job = paused_job(box)
    divvy.wait(divvy.submit("--qos", "urgent", "--gpus", 1, "--", "true"))
    assert_it_waits_for_resume(box, job)


@pytest.mark.slow
def test_it_lasts_through_a_restore_of_an_earlier_backup(box, divvy):
    job = running_job(box)
    divvy.run("backup", "create", "copy.db")
    divvy.run("signal", "STOP", job)
    until(lambda: is_stopped(box), "it is stopped")
    divvy.run("backup", "restore", "--yes", "copy.db")
    divvy.run("requeue", job)
    assert_it_waits_for_resume(box, job)


@pytest.mark.parametrize("by_filter", [False, True])
def test_it_is_shown_between_runs_and_ends_with_sigcont(box, divvy, by_filter):
    job = paused_job(box)
    divvy.run("requeue", job)
    divvy.wait_state(job, "pending")
    assert f"#{job} is paused until" in divvy.run("why", job).stdout
    assert harness.run(harness.PROGRAMS / "srun" / "squeue", "-h", "-o", "%t %r", env=divvy.env).stdout == "S None\n"
    assert "only running jobs" in divvy.run("signal", "USR1", job, check=False).stderr
    divvy.run("signal", "CONT", "--mine" if by_filter else job)
    until(lambda: events(box).count("start") == 2, "it has started again")


def test_a_running_job_stays_stopped_through_a_crash(box, divvy):
    job = paused_job(box)
    divvy.kill()
    assert divvy.start().show(job)["paused"] and is_stopped(box)
    divvy.run("resume", job)
    until(lambda: not is_stopped(box), "it continues")


def test_the_program_saves_at_its_signal_and_stops_again_if_it_is_extended(box, divvy):
    job = paused_job(box, "--signal", "USR1@10m")
    divvy.run("change", job, "--time", "9m")
    until(lambda: "saved" in events(box), "it has saved")
    divvy.run("change", job, "--time", "1h")
    until(lambda: is_stopped(box), "it is stopped again")


def test_a_pause_by_the_previous_release_is_adopted(box, divvy):
    job = running_job(box)
    divvy.stop()
    (divvy.root / f"var/lib/divvy/jobs/{job}.1/paused").touch()
    os.kill(int((box.folder / "pid").read_text()), signal.SIGSTOP)
    assert divvy.start().show(job)["paused"]
    divvy.run("resume", job)
    until(lambda: not is_stopped(box), "it continues")
    divvy.stop()
    assert "paused" not in divvy.start().show(job)


def test_views_count_paused_tasks_as_paused(box, divvy):
    sweep = divvy.submit("--array", "0-8%3", "--cpus", "0.1", "--", "sleep", "600")
    for task in range(3):
        divvy.wait_state(sweep + task, "running")
    divvy.run("pause", f"{sweep}_0")
    assert "2 running, 1 paused, 6 waiting" in divvy.run("show", sweep).stdout
    divvy.run("pause", "--sweep", sweep)
    shown = divvy.run("show", sweep).stdout
    assert "3 paused, 6 held" in shown and f"divvy resume {sweep} --sweep" in shown
    assert "0 running, 6 waiting, 3 paused" in divvy.run("status").stdout
    (line,) = divvy.json("queue", "--by", "user")["lines"]
    assert (line["running"], line["paused"], line["waiting"]) == (0, 3, 6)

    def slurm(program, *words):
        return harness.run(harness.PROGRAMS / "srun" / program, *words, env=divvy.env).stdout

    assert slurm("squeue", "-h", "-t", "S", "-o", "%t %T").splitlines() == ["S SUSPENDED"] * 3
    assert slurm("squeue", "-h", "-t", "R") == ""
    assert "JobState=SUSPENDED" in slurm("scontrol", "show", "job", f"{sweep}_1")
    assert slurm("sacct", "-nXP", "-j", f"{sweep}_1", "-o", "state") == "SUSPENDED\n"
    assert "3 jobs stay paused; divvy resume" in divvy.run("release", "--sweep", sweep).stderr


def test_the_map_says_paused(box, divvy):
    paused_job(box)
    screen = harness.run(divvy.client, "top", "--once", env={**divvy.env, "COLUMNS": "140"}).stdout
    assert any("gpu0" in line and "paused, " in line and " left" in line for line in screen.splitlines()), screen
