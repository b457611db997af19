"""`divvy pause` frees the GPU, `resume` gets it back, and a job that cannot leave loses nothing."""

import pytest

import harness
import pausing
from harness import until
from pausing import GIB, Job


def test_another_job_uses_the_gpu_meanwhile(box):
    divvy = pausing.start(box)
    training = Job(box, "training", mem="20G").ready()
    test = Job(box, "test", mem="20G")
    assert "resume may have to wait" in divvy.run("pause", training.id).stderr
    test.ready()
    later = Job(box, "later")
    divvy.run("resume", training.id)
    training.says("it should continue at")
    assert f"#{test.id}" in divvy.run("why", training.id).stdout
    test.completes()
    training.continues()
    assert later.shown["state"] == "pending"
    training.completes()
    later.completes()


def test_it_continues_on_its_own_gpu_although_another_is_free(box):
    divvy = pausing.start(box, "rtx4090:2")
    training = Job(box, "training").ready()
    home = training.shown["addresses"]
    assert home == ["gpu0"]
    training.paused()
    guest = Job(box, "guest", "--gpu-type", "gpu0").ready()
    divvy.run("resume", training.id)
    divvy.wait(divvy.submit("--gpus", 1, "--", "true"))
    assert training.is_stopped()
    guest.completes()
    assert training.continues().shown["addresses"] == home
    training.completes()


def test_a_share_leaves_and_returns_beside_its_neighbor(box):
    divvy = pausing.start(box, mode="shared")
    neighbor = Job(box, "neighbor", "--gpu-mem", "8G").ready()
    training = Job(box, "training", "--gpu-mem", "14G", mem="12G").ready().paused()
    guest = Job(box, "guest", "--gpu-mem", "14G", mem="12G").ready()
    divvy.run("resume", training.id)
    guest.completes()
    training.continues().completes()
    neighbor.completes()


def test_time_off_the_gpu_counts_toward_neither_the_limit_nor_usage(box):
    move = pausing.movable_clock(box)
    divvy = pausing.start(box, config="driver_timeout: 1d\n")
    training = Job(box, "training", time="10m").ready()
    move(60)
    training.paused()
    move(3600)
    divvy.kill()
    divvy.start()
    divvy.run("resume", training.id)
    training.continues()
    move(120)
    assert training.completes()["off_gpu_us"] / 1e6 == pytest.approx(3600, abs=100)
    held = sum(line["held_card_hours"] for line in divvy.json("usage")["lines"])
    assert held * 3600 == pytest.approx(180, abs=100)
    used = max(row["used_card_us"] for row in divvy.json("shares")["shares"])
    assert used / 1e6 == pytest.approx(180, abs=100)


def test_max_time_bounds_a_pause_and_the_job_may_save(box):
    move = pausing.movable_clock(box)
    divvy = pausing.start(box, config="driver_timeout: 1d\nmax_time: 2h\n")
    training = Job(box, "training").ready().paused()
    move(2 * 3600)
    ended = divvy.wait(training.id)
    assert (ended["state"], training.events) == ("timeout", ["start", "saved"])
    assert "paused for the maximum time" in ended["reason"]


def test_its_time_limit_can_be_changed_meanwhile(box):
    divvy = pausing.start(box)
    training = Job(box, "training").ready().paused()
    divvy.run("change", training.id, "--time", "3h")
    divvy.run("resume", training.id)
    assert training.continues().shown["limit_us"] == 3 * 3600 * 10**6
    training.completes()


def test_a_job_that_has_not_opened_its_gpu_is_only_suspended(box):
    divvy = pausing.start(box)
    script = "touch began; until [ -e go ]; do sleep 0.05; done; divvy-probe --mem 20G --pattern"
    job = divvy.submit("--gpus", 1, "--", "sh", "-c", script)
    until((box.folder / "began").exists, "it runs")
    divvy.wait_state(job, "running")
    divvy.run("pause", job)
    guest = Job(box, "guest", mem="20G").ready()
    (box.folder / "go").touch()
    divvy.run("resume", job)
    guest.completes()
    assert divvy.wait(job)["state"] == "completed"


def test_several_processes_leave_together(box):
    divvy = pausing.start(box)
    one = "until [ -e go ]; do sleep 0.05; done | divvy-probe --mem 8G --pattern --until-eof >>ready"
    job = divvy.submit("--gpus", 1, "--", "sh", "-c", f"{one} & first=$!; {one} && wait $first")
    until(lambda: pausing.used_bytes(box) >= 16 * GIB, "both have their memory")
    divvy.run("pause", job)
    assert pausing.used_bytes(box) == 0
    divvy.run("resume", job)
    (box.folder / "go").touch()
    assert divvy.wait(job)["state"] == "completed"


STAYING = {
    "managed memory": ({}, (), {"mem": "2M", "probe": ["--managed"]}, "as for managed"),
    "an old driver": ({"driver": "570.86.15"}, (), {}, "driver 580"),
    "two GPUs": ({"gpus": "rtx4090:2"}, ("--gpus", 2), {}, "several GPUs"),
    "a slice": ({"gpus": "a100-40gb", "mode": "auto"}, ("--slice", "7g.40gb"), {}, "MIG slice"),
}


@pytest.mark.parametrize(("server", "options", "job", "cause"), STAYING.values(), ids=STAYING)
def test_a_job_that_cannot_leave_is_suspended_on_its_gpu(box, server, options, job, cause):
    divvy = pausing.start(box, **server)
    training = Job(box, "training", *options, **job).ready()
    waiting = divvy.submit("--gpus", 1, "--", "true")
    assert cause in divvy.run("pause", training.id).stderr
    until(training.is_stopped, "it is suspended")
    assert divvy.show(waiting)["state"] == "pending"
    divvy.run("resume", training.id)
    training.completes()
    assert divvy.wait(waiting)["state"] == "completed"


def test_a_job_whose_processes_the_driver_does_not_name_stays(box):
    divvy = pausing.start(box)
    box.machine.sim("fault", "gpu0", "host-pids")
    training = Job(box, "training").ready()
    assert "cannot tell" in divvy.run("pause", training.id).stderr
    divvy.run("resume", training.id)
    training.completes()


def test_sigstop_keeps_the_gpu_until_a_pause(box):
    divvy = pausing.start(box)
    training = Job(box, "training").ready()
    divvy.run("signal", "STOP", training.id)
    training.says("SIGSTOP")
    assert pausing.used_bytes(box) >= 6 * GIB
    training.paused()
    divvy.run("signal", "CONT", training.id)
    training.completes()


def test_a_copy_that_does_not_fit_into_ram_is_not_made(box):
    divvy = pausing.start(box, ram="8G")
    training = Job(box, "training", "--mem", "1G", mem="12G").ready()
    assert "no room" in divvy.run("pause", training.id).stderr
    divvy.run("resume", training.id)
    training.completes()


def test_the_copy_keeps_other_jobs_from_its_ram(box):
    divvy = pausing.start(box, ram="8G")
    training = Job(box, "training", "--mem", "1G").ready().paused()
    large = Job(box, "large", "--mem", "4G").says("RAM")
    divvy.run("resume", training.id)
    training.completes()
    large.completes()


def test_it_waits_for_room_and_names_who_is_in_the_way(box):
    divvy = pausing.start(box, mode="shared")
    training = Job(box, "training", "--gpu-mem", "14G", mem="12G").ready().paused()
    outside = box.machine.program("notebook", "--mem", "16G")
    divvy.run("resume", training.id)
    until(lambda: str(outside.pid) in divvy.run("why", training.id).stdout, "why names the process")
    assert training.is_stopped()
    outside.kill()
    training.continues().completes()


def test_a_cancelled_job_saves_if_its_gpu_is_free(box):
    divvy = pausing.start(box)
    training = Job(box, "training").ready().paused()
    divvy.run("cancel", training.id)
    assert (divvy.wait(training.id)["state"], training.events) == ("cancelled", ["start", "saved"])
    assert "has time to save" in divvy.said()


def test_a_cancelled_job_does_not_disturb_the_next_one(box):
    divvy = pausing.start(box)
    training = Job(box, "training").ready().paused()
    guest = Job(box, "guest").ready()
    divvy.run("cancel", training.id)
    assert (divvy.wait(training.id)["state"], training.events) == ("cancelled", ["start"])
    assert "without time to save" in training.output
    guest.completes()


def test_a_requeued_job_stays_paused(box):
    divvy = pausing.start(box)
    training = Job(box, "training").ready().paused()
    divvy.run("requeue", training.id)
    divvy.wait_state(training.id, "pending")
    divvy.run("resume", training.id)
    training.completes(starts=2)


def test_its_gpu_keeps_its_mig_mode(box):
    divvy = pausing.start(box, "a100-40gb", "auto")
    training = Job(box, "training").ready().paused()
    sliced = divvy.submit("--slice", "1g.5gb", "--", "true")
    divvy.wait(divvy.submit("--gpus", 1, "--time", "1m", "--", "true"))
    assert divvy.run("layout", "gpu0", "1g.5gb", "--dry-run", check=False).returncode != 0
    assert divvy.show(sliced)["state"] == "pending"
    divvy.run("resume", training.id)
    training.completes()
    assert divvy.wait(sliced)["state"] == "completed"


@pytest.mark.parametrize("call", ["checkpoint", "restore"])
def test_a_failure_ends_the_job_and_pausing_on_that_gpu(box, call):
    divvy = pausing.start(box)
    lost = Job(box, "lost").ready()
    box.machine.sim("fault", "gpu0", f"checkpoint-fails:{call}")
    divvy.run("pause", lost.id, check=False)
    divvy.run("resume", lost.id, check=False)
    ended = divvy.wait(lost.id)
    assert ended["state"] == "failed"
    assert "moving its memory" in ended["reason"]
    divvy.kill()
    divvy.start()
    assert "do not leave gpu0" in divvy.run("status").stdout
    kept = Job(box, "kept").ready()
    assert "an earlier pause has failed" in divvy.run("pause", kept.id).stderr
    divvy.run("resume", kept.id)
    kept.completes()


@pytest.mark.parametrize("fault", ["checkpoint-corrupts", "checkpoint-fails:restore"])
def test_nothing_is_paused_where_the_probe_fails(box, fault):
    box.machine.up("--driver", pausing.DRIVER, "rtx4090")
    box.machine.sim("fault", "gpu0", fault)
    box.divvy.configure(pausing.CONFIG % "whole")
    divvy = box.divvy.start()
    training = Job(box, "training").ready()
    assert pausing.proofs(divvy)[0]["result"] == "failed"
    assert "keeps its resources" in divvy.run("pause", training.id).stderr
    divvy.run("resume", training.id)
    training.completes()


def slurm(divvy, program, *words):
    return harness.run(harness.PROGRAMS / "srun" / program, *words, env=divvy.env)


def test_slurms_commands_suspend_and_resume(box):
    divvy = pausing.start(box)
    training = Job(box, "training").ready()
    slurm(divvy, "scontrol", "suspend", training.id)
    training.says("has left")
    assert slurm(divvy, "squeue", "-h", "-o", "%t").stdout.split() == ["S"]
    slurm(divvy, "scontrol", "resume", training.id)
    training.completes()
