"""Pauses of every kind of job, and beside the other things that claim a GPU."""

import pathlib
import subprocess

import pytest

import harness
import host
import pausing
from harness import until
from pausing import Job
from queries import look

pytestmark = pytest.mark.slow

OTHER = 61002
ACCOUNTS = "accounts: {lab: {users: [root]}, course: {users: [root]}}\n"


@pytest.mark.parametrize("shim", ["on", "off"])
def test_a_borrower_gives_a_paused_jobs_share_back(box, shim):
    divvy = pausing.start(box, mode="shared", config=f"sharing: {{shim: {shim}, borrow_grace: 0s}}\n")
    training = Job(box, "training", "--gpu-mem", "14G", mem="12G").ready().paused()
    borrower = Job(box, "borrower", "--gpu-mem", "4G", "--gpu-mem-max", "20G", "--no-requeue", mem="16G").ready()
    look(divvy)
    divvy.run("resume", training.id)
    assert divvy.wait(borrower.id)["state"] == "preempted"
    training.continues().completes()


def test_the_shims_limit_holds_after_a_pause(box):
    divvy = pausing.start(box, mode="shared", config="sharing: {shim: on}\n")
    script = """until [ -e go ]; do sleep 0.05; done | divvy-probe --mem 6G --pattern --until-eof >ready &
    until [ -e more ]; do sleep 0.05; done
    divvy-probe --mem 4G --seconds 0; echo $? >status; touch go; wait $!"""
    job = divvy.submit("--gpu-mem", "8G", "--gpu-mem-max", "8G", "--gpu-compute", 0.5, "--", "sh", "-c", script)
    until(
        lambda: (box.folder / "ready").exists() and "ready" in (box.folder / "ready").read_text(), "it has its memory"
    )
    divvy.wait_state(job, "running")
    divvy.run("pause", job)
    guest = Job(box, "guest", "--gpu-mem", "20G", "--gpu-compute", 0.9, mem="19G").ready()
    divvy.run("resume", job)
    guest.completes()
    (box.folder / "more").touch()
    assert divvy.wait(job)["state"] == "completed"
    assert (box.folder / "status").read_text() == "2\n"


@host.needs("other users")
def test_the_driver_is_called_as_the_jobs_user(box):
    divvy = pausing.start(box)
    box.folder.chmod(0o1777)
    training = Job(box, "training", user=OTHER).ready().paused()
    children = [
        pid for pid in divvy.processes() if b"divvy-checkpoint" in pathlib.Path(f"/proc/{pid}/cmdline").read_bytes()
    ]
    assert [pathlib.Path(f"/proc/{pid}/status").read_text().split("Uid:")[1].split()[:4] for pid in children] == [
        [str(OTHER)] * 4
    ]
    divvy.run("resume", training.id, user=OTHER)
    training.completes()


def test_a_copy_beyond_the_ram_limit_kills_nothing(box):
    divvy = pausing.start(box)
    box.machine.sim("fault", "gpu0", "checkpoint-ram:32")
    training = Job(box, "training", "--mem", "64M").ready()
    limits = [
        file
        for cgroup in divvy.cgroups()
        for name in ("memory.max", "memory.limit_in_bytes")
        if (file := cgroup / name).exists()
    ]
    before = [file.read_text() for file in limits]
    assert f"{64 << 20}\n" in before or not host.controller("memory")
    training.paused()
    assert training.resident_kib() > 128 << 10
    divvy.run("resume", training.id)
    training.continues()
    until(lambda: [file.read_text() for file in limits] == before, "its limit is as before")
    training.completes()


def test_a_copy_that_the_host_has_no_free_ram_for_is_not_made(box):
    divvy = pausing.start(box)
    training = Job(box, "training", mem="20G").ready()
    pausing.set_free_ram(box, 16)
    assert "the host's free RAM has no room" in divvy.run("pause", training.id).stderr
    divvy.run("resume", training.id)
    training.completes()


def test_an_interactive_job_keeps_its_client(box):
    divvy = pausing.start(box)
    probe = "divvy-probe", "--mem", "20G", "--pattern", "--until-eof"
    command = divvy.client, "run", "--gpus", "1", "--", *probe
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    with subprocess.Popen(command, env=divvy.env, cwd=box.folder, text=True, **pipes) as client:
        try:
            assert "ready\n" in client.stdout
            divvy.wait_state(1, "running")
            divvy.run("pause", 1)
            guest = Job(box, "guest", mem="20G").ready()
            assert "has left its GPU" in divvy.run("attach", 1, "--", "true", check=False).stderr
            divvy.run("resume", 1)
            guest.completes()
            client.communicate(timeout=harness.PATIENCE)
            assert client.returncode == 0
        finally:
            client.kill()


@pytest.mark.root
def test_it_continues_inside_its_owners_booking(box):
    divvy = pausing.start(box, config=ACCOUNTS)
    divvy.run("book", "--gpus", 1, "--time", "2h", "--account", "course")
    training = Job(box, "training", "--account", "course", time="30m").ready().paused()
    guest = Job(box, "guest", "--account", "course", "--mem", "4G", time="30m").ready()
    divvy.run("resume", training.id)
    guest.completes()
    assert training.continues().shown["booking"] == 1
    training.completes()


@host.needs("other users")
def test_a_job_past_its_default_time_is_paused_for_a_reservation(box):
    move = pausing.movable_clock(box)
    divvy = pausing.start(box, "rtx4090:2", config="driver_timeout: 1d\ndefault_time: 1h\n")
    box.folder.chmod(0o1777)
    first = Job(box, "first", time="5h").ready()
    wide = Job(box, "wide", "--gpus", 2, user=OTHER).says("reserved")
    divvy.run("book", "--gpus", 1, "--time", "1h")
    training = Job(box, "training", time=None).ready()
    training.says("will be paused")
    move(3 * 3600)
    first.completes()
    training.says(f"paused for #{wide.id}")
    wide.ready().completes()
    training.completes()


CHANGES = {
    "pool off": (("pool", "gpu0", "off"), ("pool", "gpu0", "queue")),
    "mode shared": (("mode", "gpu0", "shared"), ("mode", "gpu0", "whole")),
}


@pytest.mark.parametrize(("change", "undo"), CHANGES.values(), ids=CHANGES)
def test_it_returns_to_a_gpu_that_takes_no_such_jobs_any_more(box, change, undo):
    divvy = pausing.start(box)
    training = Job(box, "training").ready().paused()
    divvy.run(*change)
    divvy.run("resume", training.id)
    training.continues().completes()
    divvy.run(*undo)
    Job(box, "next", mem="20G").ready().completes()


def test_a_share_returns_to_a_gpu_that_is_no_longer_shared(box):
    divvy = pausing.start(box, mode="shared")
    training = Job(box, "training", "--gpu-mem", "8G").ready().paused()
    divvy.run("mode", "gpu0", "whole")
    guest = Job(box, "guest").ready()
    divvy.run("resume", training.id)
    look(divvy)
    assert not training.is_on_gpu()
    guest.completes()
    training.continues().completes()


def paused_on_a_faulty_gpu(box, fault):
    env, resets = box.counting_reset()
    box.divvy.daemon_env.update(env)
    pausing.start(box, "a100-40gb", config="health: {resets: on}\n")
    training = Job(box, "training").ready().paused()
    box.machine.sim("fault", "gpu0", fault)
    return training, resets


def test_an_automatic_reset_waits_for_a_paused_job(box):
    training, resets = paused_on_a_faulty_gpu(box, "remap-pending")
    divvy = box.divvy
    until(lambda: look(divvy) and divvy.json("health", check=False)["cards"][0]["state"] != "ok", "the fault is known")
    divvy.wait(divvy.submit("--", "true"))
    assert resets() == []
    divvy.run("resume", training.id)
    training.continues().completes()
    until(resets, "the GPU is reset")


def test_it_returns_to_a_gpu_that_takes_no_jobs_until_that_reset(box):
    training, resets = paused_on_a_faulty_gpu(box, "xid:119")
    until(lambda: "gpu0 is sick" in box.divvy.said(), "the fault is known")
    box.divvy.run("resume", training.id)
    training.continues()
    assert resets() == []
    training.completes()
    until(resets, "the GPU is reset")


def test_it_ends_if_its_gpu_is_lost(box):
    lost, _ = paused_on_a_faulty_gpu(box, "lost")
    until(lambda: look(box.divvy)[0]["health_state"] == "lost", "the fault is known")
    box.divvy.run("resume", lost.id)
    assert box.divvy.wait(lost.id)["state"] == "failed" and "gpu0" in lost.reason
    until(lambda: box.machine.sim("reset", "gpu0", check=False).returncode == 0, "nothing has the GPU open")
    assert "do not leave" not in box.divvy.run("status").stdout


def test_it_waits_while_its_gpu_is_out_of_service(box):
    divvy = pausing.start(box)
    training = Job(box, "training").ready().paused()
    divvy.run("health", "out", "gpu0")
    divvy.run("resume", training.id)
    training.says("not accepting jobs")
    divvy.run("pool", "gpu0", "queue")
    training.continues().completes()
