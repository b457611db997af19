"""Preemption stops the job that loses least, and does not reload one job again and again."""

import subprocess

import pytest

from clocks import Clock

pytestmark = pytest.mark.root

QOS = """qos:
  spot: {preempt: requeue}
  normal: {priority: 1, preempt: requeue, preempts: [spot]}
  urgent: {priority: 2, preempts: [normal, spot]}
"""


def start(box, gpus):
    box.machine.up(f"rtx4090:{gpus}")
    box.divvy.configure(f"kill_wait: 1s\ndriver_timeout: 1d\ngpus: {{default: {{pool: queue}}}}\n{QOS}")
    return box.divvy.start()


def submit(divvy, *options, command=("sleep", "1000")):
    return divvy.submit("--gpus", "1", "--output", "/dev/null", *options, "--", *command)


def running(divvy, *options):
    job = submit(divvy, "--time", "1d", *options)
    divvy.wait_state(job, "running")
    return job


def run_test(divvy):
    assert divvy.wait(submit(divvy, "--time", "1m", command=("true",)))["state"] == "completed"


def preempted_twice(divvy, *options):
    training = running(divvy, "--qos", "spot", "--resumable", *options)
    run_test(divvy)
    divvy.wait_state(training, "running")
    run_test(divvy)
    return training


def why(divvy, job):
    return " ".join(divvy.run("why", job).stdout.split())


def test_a_resumable_job_goes_first_and_an_interactive_one_last(box):
    divvy = start(box, 3)
    resumable, batch = running(divvy, "--resumable"), running(divvy)
    command = [divvy.client, "run", "--gpus", "1", "--time", "1h", "--", "sh", "-c", "echo up; exec cat"]
    with subprocess.Popen(
        command, env=divvy.env, cwd=box.folder, stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as notebook:
        assert notebook.stdout.readline() == b"up\n"
        for victim in resumable, batch:
            running(divvy, "--qos", "urgent")
            assert divvy.show(victim)["state"] == "pending"
    assert notebook.returncode == 0


def test_a_stream_of_tests_reloads_a_training_only_twice(box):
    clock = Clock(box)
    divvy = start(box, 1)
    training = preempted_twice(divvy)
    for _ in range(2):
        clock.move(180)
        run_test(divvy)
    clock.move(180)
    divvy.kill()
    divvy.start()
    divvy.run("reload")
    assert "preempted twice within 30 minutes" in why(divvy, training)
    assert divvy.show(training)["attempt"] == 2

    clock.move(125)
    divvy.run("reload")
    assert divvy.wait_state(training, "running")["attempt"] == 3
    test = submit(divvy, "--time", "1m", command=("true",))
    divvy.kill()
    clock.move(25 * 60)
    divvy.start()
    divvy.run("reload")
    divvy.wait(divvy.submit("--time", "1m", "--output", "/dev/null", "--", "true"))
    assert f"#{training} was preempted twice, so this job cannot preempt it before" in why(divvy, test)
    assert divvy.show(training)["state"] == "running"

    clock.move(5 * 60)
    assert divvy.wait(test)["state"] == "completed"


@pytest.mark.slow
def test_a_training_with_a_deadline_does_not_wait_and_yields_to_an_urgent_job(box):
    divvy = start(box, 1)
    training = preempted_twice(divvy, "--deadline", "now+2d")
    divvy.wait_state(training, "running")
    running(divvy, "--qos", "urgent")


@pytest.mark.slow
def test_a_training_that_waits_starts_in_its_booking(box):
    divvy = start(box, 1)
    training = preempted_twice(divvy)
    divvy.run("hold", training)
    divvy.run("release", training)
    assert "preempted twice within 30 minutes" in why(divvy, training)
    divvy.run("book", "--gpus", "1", "--time", "2h")
    divvy.wait_state(training, "running")
