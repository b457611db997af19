"""A stop says why, in the job's output and in the log, and runs a job again only if that is right."""
import contextlib
import os
import re
import signal
import subprocess

import pytest

import harness
from services import Services

CONFIG = """
mode_hold: 0s
cards:
  default: {pool: queue, mode: auto}
qos:
  normal: {priority: 1, preempts: [spot, scrap, patient]}
  spot: {preempt: requeue}
  scrap: {preempt: cancel}
  patient: {preempt: "signal:USR1", grace: 1h}
"""

WORKS = "echo working; echo started >>starts; exec sleep 1000"
SLOW_EPILOG = "echo began >>epilogs; until [ -e go ]; do sleep 0.05; done"


def start(box, more=""):
    box.divvy.configure(CONFIG + more)
    box.divvy.start()
    return box.divvy


def hook(box, name, script):
    path = box.folder / name
    harness.write_program(path, f"#!/bin/sh\ncd '{box.folder}'\n{script}\n")
    return f"{name}: {path}\n"


def lines(box, name):
    path = box.folder / name
    return path.read_text().splitlines() if path.exists() else []


def working(box, qos, *options, script=WORKS):
    job = box.divvy.submit("--gpus", "2", "--qos", qos, "-o", "out", "-e", "err", *options, "--", "sh", "-c", script)
    harness.until(lambda: lines(box, "starts"), "the job has started")
    return job


def urgent(divvy):
    return divvy.submit("--gpus", "2", "--name", "urgent", "-o", "/dev/null", "--", "true")


def the_sentence(box, job):
    """The one line in the job's error output, which the log has too."""
    (line,) = lines(box, "err")
    assert line.startswith("divvy: this job is being stopped: ")
    assert len(re.findall(rf"job {job} of \S+: {re.escape(line.removeprefix('divvy: '))}$", box.divvy.said(), re.M)) == 1
    return line


@pytest.mark.smoke
def test_a_preemption_names_the_job_that_it_serves(box, machine):
    divvy = start(box)
    job = working(box, "spot")
    other = urgent(divvy)
    assert divvy.wait(other)["state"] == "completed"
    harness.until(lambda: len(lines(box, "starts")) == 2, "the job runs again")
    assert re.search(rf"preempted for #{other} of \S+ \(urgent\).*QOS.*run again$", the_sentence(box, job))
    assert lines(box, "out") == ["working"] * 2


@pytest.mark.parametrize("command, words", [("cancel", r"cancelled by \S+$"), ("requeue", r"requeued by \S+; it will run again$")])
def test_a_command_names_who_gave_it(box, machine, command, words):
    divvy = start(box)
    job = working(box, "normal")
    divvy.run(command, job)
    harness.until(lambda: lines(box, "err"), "the output says why")
    assert re.search(words, the_sentence(box, job))


def test_a_preempted_job_with_no_requeue_starts_once(box, machine):
    divvy = start(box)
    job = working(box, "spot", "--no-requeue")
    assert divvy.wait(urgent(divvy))["state"] == "completed"
    assert divvy.wait(job)["state"] == "preempted"
    assert lines(box, "starts") == ["started"]
    assert "run again" not in the_sentence(box, job)


def test_a_preempted_interactive_job_ends_with_its_client(box, machine):
    divvy = start(box)
    with subprocess.Popen([divvy.client, "run", "--gpus", "2", "--qos", "spot", "--", "sh", "-c", WORKS], env=divvy.env,
                          cwd=box.folder, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                          text=True) as client:
        harness.until(lambda: lines(box, "starts"), "the job has started")
        other = urgent(divvy)
        _, said = client.communicate(timeout=harness.PATIENCE)
    assert f"preempted for #{other}" in said and "cancelled" not in said
    assert divvy.wait(other)["state"] == "completed"
    assert divvy.show(other - 1)["state"] == "preempted"


@pytest.mark.slow
@pytest.mark.parametrize("status, state, restart", [(0, "completed", False), (3, "failed", False), (0, "completed", True)])
def test_a_job_that_has_finished_keeps_its_result(box, machine, status, state, restart):
    divvy = start(box, hook(box, "epilog", SLOW_EPILOG))
    job = working(box, "spot", script=f"echo started >>starts; exit {status}")
    harness.until(lambda: lines(box, "epilogs"), "the epilog runs")
    other = urgent(divvy)
    divvy.wait_state(job, "ending")
    if restart:
        divvy.kill()
        divvy.start()
    (box.folder / "go").touch()
    ended = divvy.wait(job)
    assert (ended["state"], ended["attempt"], ended["preempted"]) == (state, 1, None)
    assert divvy.wait(other)["state"] == "completed"
    assert lines(box, "starts") == ["started"] and not lines(box, "err")


def test_a_job_that_requeues_itself_in_its_last_line_runs_again(box, machine):
    divvy = start(box)
    job = working(box, "normal", script=f"""trap '' TERM; echo started >>starts
        [ "$(wc -l <starts)" = 2 ] || '{divvy.client}' requeue $DIVVY_JOB_ID""")
    assert divvy.wait(job)["state"] == "completed"
    assert lines(box, "starts") == ["started"] * 2


@pytest.mark.parametrize("qos, options", [("spot", ["--no-requeue"]), ("scrap", [])])
def test_a_job_that_is_preempted_before_it_starts_is_not_lost(box, machine, qos, options):
    divvy = start(box, hook(box, "prolog", "[ -e prologs ] && exit; echo began >prologs; exec sleep 1000"))
    job = divvy.submit("--gpus", "2", "--qos", qos, *options, "--", "sh", "-c", "echo started >>starts")
    harness.until(lambda: lines(box, "prologs"), "the prolog runs")
    assert divvy.wait(urgent(divvy))["state"] == "completed"
    assert divvy.wait(job)["state"] == "completed"
    assert lines(box, "starts") == ["started"]


def unable_to_start(box, divvy):
    """A job whose directory is away, once its supervisor has given up and runs the epilog."""
    (box.folder / "home").mkdir()
    job = divvy.submit("--hold", "--gpus", "2", "--qos", "spot", "--", "true", cwd=box.folder / "home")
    (box.folder / "home").rmdir()
    divvy.run("release", job)
    harness.until(lambda: lines(box, "epilogs"), "the epilog runs")
    return job


@pytest.mark.slow
def test_a_job_that_is_preempted_while_its_start_fails_is_not_lost(box, machine):
    divvy = start(box, hook(box, "epilog", SLOW_EPILOG))
    job = unable_to_start(box, divvy)
    other = urgent(divvy)
    divvy.wait_state(job, "ending")
    (box.folder / "home").mkdir()
    (box.folder / "go").touch()
    assert [divvy.wait(one)["state"] for one in (other, job)] == ["completed"] * 2


def test_a_job_that_is_cancelled_while_its_start_fails_is_cancelled(box, machine):
    divvy = start(box, hook(box, "epilog", SLOW_EPILOG))
    job = unable_to_start(box, divvy)
    divvy.run("cancel", job)
    (box.folder / "go").touch()
    assert divvy.wait(job)["state"] == "cancelled"


def test_a_requeued_job_waits_for_its_directory_too(box, machine):
    divvy, home = start(box), box.folder / "home"
    home.mkdir()
    job = working(box, "normal", "--chdir", home, script=f"cd '{box.folder}'; {WORKS}")
    home.rename(box.folder / "away")
    divvy.run("requeue", job)
    harness.until(lambda: divvy.show(job)["reason_code"] == "start_failed" or divvy.known_state(job) in harness.ENDED,
                  "it was tried again")
    assert divvy.known_state(job) not in ("failed", "cancelled")


def test_requeueing_in_the_grace_period_ends_it(box, machine):
    """Lightning and submitit save, call `scontrol requeue`, and expect it to succeed."""
    divvy = start(box)
    scontrol = box.folder / "scontrol"
    scontrol.symlink_to(divvy.programs / "cmd/slurm/slurm-commands")
    job = working(box, "patient", script="""
        trap 'trap "exit 1" TERM; (trap "" TERM; ./scontrol requeue $DIVVY_JOB_ID; echo $? >status)' USR1
        echo started >>starts
        while :; do sleep 0.05; done 2>/dev/null""")
    assert divvy.wait(urgent(divvy))["state"] == "completed"  # long before the hour is over
    harness.until(lambda: len(lines(box, "starts")) == 2, "the job runs again")
    assert lines(box, "status") == ["0"]
    assert divvy.show(job)["preempted"]["times"] == 1
    assert len([line for line in lines(box, "err") if "is being stopped" in line]) == 1


@contextlib.contextmanager
def told_by_the_next_divvyd(box, qos):
    """Gives a job whose supervisor reads no request until divvyd has crashed, and has asked again."""
    script = "trap 'echo asked >>signals' USR1; echo $PPID >>starts; sleep 1000 & while :; do wait; done"
    job = working(box, qos, "--name", "tested", script=script)
    box.divvy.wait_state(job, "running")
    supervisor, request = int(lines(box, "starts")[0]), box.divvy.root / f"var/lib/divvy/jobs/{job}.1/stop"
    os.kill(supervisor, signal.SIGSTOP)
    try:
        yield job
        harness.until(request.exists, "divvyd has asked")
        box.divvy.kill()
        request.unlink()
        box.divvy.configure(CONFIG)
        box.divvy.start()
        harness.until(request.exists, "the next divvyd has asked")
    finally:
        os.kill(supervisor, signal.SIGCONT)


@pytest.mark.slow
def test_a_stop_keeps_its_rule_after_a_command_and_a_restart(box, machine):
    divvy = start(box)
    with told_by_the_next_divvyd(box, "normal") as job:
        divvy.configure(f"{CONFIG}idle: {{after: 1s, grace: 1s, then: terminate}}\n")
        divvy.run("reload")
        divvy.wait_state(job, "ending")
        divvy.run("requeue", job)
    assert divvy.wait_state(job, "running")["attempt"] == 2
    (sentence,) = (line for line in lines(box, "err") if line.startswith("divvy: this job is being stopped: "))
    assert re.search(r"stopped: it was idle for .* \(this server's rule for idle jobs\); it will run again$", sentence)


def test_a_grace_period_that_a_requeue_has_ended_does_not_return_with_a_restart(box, machine):
    divvy = start(box)
    with told_by_the_next_divvyd(box, "patient") as job:
        other = urgent(divvy)
        divvy.wait_state(job, "ending")
        divvy.run("requeue", job)
        divvy.run("cancel", job)
    assert divvy.wait(other)["state"] == "completed"  # long before the hour is over
    assert (divvy.show(job)["state"], len(lines(box, "starts")), lines(box, "signals")) == ("cancelled", 1, [])
    assert re.search(r"stopped: cancelled by \S+$", lines(box, "err")[0])


def test_a_job_can_save_when_its_supervisor_dies(box, machine):
    divvy = start(box)
    job = working(box, "normal", script="""trap 'echo saved >saved; exit' TERM; echo $PPID >starts
        while :; do sleep 0.05; done""")
    os.kill(int(lines(box, "starts")[0]), signal.SIGKILL)
    assert divvy.wait(job)["state"] == "lost"
    assert lines(box, "saved") == ["saved"]
    assert re.search(rf"job {job} of \S+: this job is being stopped: .*its supervisor died", divvy.said())


@pytest.mark.slow
def test_a_crashed_replica_is_replaced_although_a_worker_ignores_sigterm(box, machine):
    divvy = start(box, f"kill_wait: 10m\nservices: {{users: [{harness.run('id', '-un').stdout.strip()}]}}\n")
    chat = Services(divvy).new()
    env = [f"--env={name}={value}" for name, value in chat.driver_env().items()]
    chat.run("start", "--ready", "/health", "--gpus", "1", *env, "--",
             "sh", "-c", "(trap '' TERM; exec sleep 1000) & exec \"$@\"", "sh", *chat.command())
    (before,) = chat.wait_ready(1)
    chat.set("crash", job=before["job"])
    chat.wait_replica(1, "ready", after_job=before["job"])
