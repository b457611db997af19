"""Divvy pauses a job where it would otherwise stop it for another, and stops it where it cannot."""

import pytest

import pausing
from harness import until
from pausing import QOS, Job

pytestmark = pytest.mark.root


def test_a_preempted_job_continues_afterwards(box):
    divvy = pausing.start(box, config=QOS)
    training = Job(box, "training", mem="20G").ready()
    urgent = Job(box, "urgent", "--qos", "urgent", mem="20G").ready()
    training.says(f"paused for #{urgent.id}").says("it should continue at")
    assert divvy.run("resume", training.id, check=False).returncode != 0
    until(lambda: "should continue at" in training.output, "its output has the estimate")
    urgent.completes()
    training.completes()
    assert f"paused for #{urgent.id}" in training.output
    assert "continues" in training.output


def test_neither_pause_ends_the_other(box):
    divvy = pausing.start(box, config=QOS)
    training = Job(box, "training").ready()
    urgent = Job(box, "urgent", "--qos", "urgent").ready()
    training.paused()
    divvy.run("resume", training.id)
    assert training.is_stopped()
    training.paused()
    urgent.completes()
    divvy.wait(divvy.submit("--gpus", 1, "--", "true"))
    assert training.is_stopped()
    divvy.run("resume", training.id)
    training.completes()


def test_several_shares_leave_for_one_job(box):
    pausing.start(box, mode="shared", config=QOS)
    small = [Job(box, name, "--gpu-mem", "8G", mem="2G").ready() for name in ("one", "two")]
    Job(box, "urgent", "--qos", "urgent", "--gpu-mem", "20G", mem="19G").ready().completes()
    for job in small:
        job.completes()


@pytest.mark.parametrize("server, job", [({"driver": "570.86.15"}, {}), ({}, {"probe": ["--managed"]})])
def test_a_job_that_cannot_leave_is_requeued(box, server, job):
    pausing.start(box, config=QOS, **server)
    training = Job(box, "training", **job).ready()
    urgent = Job(box, "urgent", "--qos", "urgent").ready()
    assert training.events == ["start", "saved"]
    assert training.shown["preempted"]["by"] == urgent.id
    urgent.completes()
    training.completes(starts=2)


def test_it_is_requeued_if_the_other_job_needs_its_ram(box):
    pausing.start(box, config=QOS, ram="8G")
    training = Job(box, "training", "--mem", "2G", mem="4G").ready()
    Job(box, "urgent", "--qos", "urgent", "--mem", "6G").ready().completes()
    training.completes(starts=2)


def test_it_is_requeued_if_the_other_job_needs_a_slice(box):
    pausing.start(box, "a100-40gb", "auto", QOS)
    training = Job(box, "training").ready()
    Job(box, "urgent", "--qos", "urgent", "--slice", "2g.10gb").ready().completes()
    training.completes(starts=2)


def test_preemption_by_gpu_time_pauses_a_job_without_a_qos(box):
    move = pausing.movable_clock(box)
    config = "driver_timeout: 1d\npreempt_las: on\naccounts: {lab: {users: [root], inside: las}}\n"
    pausing.start(box, config=config)
    training = Job(box, "training", time="1d").ready()
    move(2 * 3600)
    Job(box, "newcomer").ready().completes()
    training.completes()


def test_a_job_past_its_default_time_is_paused_for_a_booking(box):
    move = pausing.movable_clock(box)
    divvy = pausing.start(
        box, config="driver_timeout: 1d\ndefault_time: 1h\naccounts: {lab: {users: [root]}, course: {users: [root]}}\n"
    )
    training = Job(box, "training", "--account", "lab", time=None).ready()
    move(2 * 3600)
    divvy.run("book", "--gpus", 1, "--from", "now+140m", "--time", "1h", "--account", "course")
    training.says("will be paused")
    move(21 * 60)
    booked = Job(box, "booked", "--account", "course", time="30m").ready()
    training.says(f"paused for #{booked.id}")
    booked.completes()
    move(3600)
    training.completes()


def test_during_maintenance_paused_jobs_return_and_use_their_time(box):
    divvy = pausing.start(box, config=QOS)
    owned = Job(box, "owned").ready().paused()
    training = Job(box, "training").ready()
    urgent = Job(box, "urgent", "--qos", "urgent").ready()
    divvy.run("maintenance", "begin", "--no-wait")
    urgent.completes()
    owned.says("under maintenance")
    assert owned.is_stopped()
    divvy.limit(owned.id)
    assert divvy.wait(owned.id)["state"] == "timeout"
    assert divvy.json("maintenance")["phase"] == "draining"
    training.completes()
    until(lambda: divvy.json("maintenance")["phase"] == "away", "the GPU is drained")
