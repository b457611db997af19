"""A job that has started stays the same job through its moves, retries and requeues."""

import os
import random
import re

import pytest

import harness
import host
from harness import until
from resumable_jobs import Server
from started_tasks import SITUATIONS, Sweep, command

FIRST_SEED = int(os.environ.get("DIVVY_SEED") or 1)


@pytest.fixture
def server(box):
    return Server(box, 1, skips_time=False)


def listed(divvy, state):
    return [job["id"] for job in divvy.json("queue", "--state", state)["jobs"]]


@pytest.mark.parametrize("situation", ["moving", "retrying", "requeued"])
def test_commands_about_waiting_tasks_leave_a_started_one_alone(server, situation):
    divvy, sweep = server.divvy, Sweep(server, "--name", "part")
    divvy.run("hold", "--sweep", sweep.id)
    sweep.enter(situation)
    divvy.run("change", sweep.id, "--env", "RATE=second", *command("second"))
    assert sweep.id in listed(divvy, "running") and sweep.id not in listed(divvy, "waiting")
    divvy.run("cancel", "--name", "part", "--waiting")
    divvy.kill()
    divvy.start()
    sweep.finish_saving()
    if situation == "retrying":
        divvy.run("release", sweep.task)
    sweep.await_runs(2)
    assert sweep.runs() == ["first first"] * 2
    assert [sweep.shown(index)["state"] for index in (1, 2)] == ["cancelled"] * 2


def test_a_change_that_names_a_task_reaches_only_that_one(server):
    divvy, sweep = server.divvy, Sweep(server)
    divvy.run("hold", sweep.id)
    sweep.enter("retrying")
    divvy.run("change", sweep.task, "--env", "RATE=own", *command("own"))
    divvy.run("change", sweep.id, "--env", "RATE=second")
    assert "whole array" in divvy.run("change", sweep.task, "--array", "%2", check=False).stderr
    divvy.run("release", sweep.task)
    sweep.await_runs(2)
    divvy.run("cancel", sweep.task)
    divvy.run("release", sweep.id + 1)
    sweep.await_runs(1, index=1)
    assert (sweep.runs(), sweep.runs(1)) == (["first first", "own own"], ["second first"])


def test_hooks_and_views_have_the_command_of_a_started_task(server):
    divvy, report = server.divvy, server.folder / "report"
    sweep = Sweep(server, "--on-end", "echo first $RATE >>report", "--on-sweep-end", "echo sweep $RATE >>report")
    divvy.run("hold", sweep.id)
    divvy.run("change", sweep.id, "--env", "RATE=second", "--on-end", "true", "--", "sh", "train.sh", "second")
    divvy.run("change", sweep.id, "--param", "seed=1..4")
    divvy.run("cancel", f"{sweep.id}_[1-3]")
    for state in "running", "cancelled":
        sweep.await_state(state)
        (listed,) = [job for job in divvy.ask("GET", "/v1/jobs?state=all")[1]["jobs"] if job["id"] == sweep.id]
        assert sweep.shown()["argv"] == ["sh", "train.sh", "first", "1"]
        assert "unused_params" not in sweep.shown() and "unused_params" not in listed
        divvy.run("cancel", sweep.task, check=False)
    assert (sweep.shown(1)["argv"][2:], sweep.shown(1)["unused_params"]) == (["second"], ["seed"])
    assert divvy.json("show", f"{sweep.id}_3")["params"] == {"seed": "4"}
    until(lambda: report.exists() and len(report.read_text().splitlines()) == 2, "the hooks have run")
    assert sorted(report.read_text().splitlines()) == ["first first", "sweep second"]


def test_a_rerun_of_one_task_has_its_corrections_and_those_of_its_array(server):
    divvy, sweep = server.divvy, Sweep(server)
    divvy.run("hold", sweep.id)
    sweep.enter("retrying")
    divvy.run("change", sweep.task, *command("own"))
    divvy.run("change", sweep.id, "--env", "RATE=second")
    divvy.run("cancel", sweep.id)
    for words in ("retry", sweep.task), ("submit", "--again", sweep.task):
        copy = divvy.json(*words)["id"]
        runs = server.folder / f"runs.{copy}"
        assert until(lambda runs=runs: runs.exists() and runs.read_text(), "the copy runs") == "second own\n"
        divvy.run("cancel", copy)
    assert f"lacks the changes that named {sweep.id}_[0]" in divvy.run("submit", "--again", sweep.id).stderr
    assert "lacks" not in divvy.run("submit", "--again", f"{sweep.id}_[1-2]").stderr


def requeued_job(divvy, *options):
    job = divvy.submit("--time", "1h", *options, "--", "sleep", "600")
    divvy.wait_state(job, "running")
    divvy.run("hold", job)
    divvy.run("requeue", job)
    divvy.wait_state(job, "pending")
    return job


def test_a_change_reaches_a_single_job_between_runs_only_by_its_id(server):
    divvy = server.divvy
    job, waiting = requeued_job(divvy), server.other("--hold")
    assert divvy.json("change", "--mine", "--time", "2h") == {"jobs": [waiting]}
    for words in ("--time", "2h"), ("--", "true"):
        assert "leave out --sweep" in divvy.run("change", "--sweep", job, *words, check=False).stderr
    assert (divvy.show(job)["limit_us"], divvy.show(job)["argv"]) == (3600 * 10**6, ["sleep", "600"])
    for words in ("--retries", 0), ("--no-requeue",):
        assert f"divvy cancel {job}" in divvy.run("change", job, *words).stderr
        assert "divvy cancel" not in divvy.run("change", waiting, *words).stderr


def test_a_refused_change_of_several_tasks_changes_none(server):
    divvy, sweep = server.divvy, Sweep(server)
    divvy.run("hold", sweep.id)
    sweep.enter("retrying")
    refused = divvy.run("change", f"{sweep.id}_[0-2]", "--env", "RATE=second", check=False)
    assert (refused.returncode, refused.stderr.count("changed together")) == (2, 1)
    divvy.run("release", sweep.task)
    sweep.await_runs(2)
    assert sweep.runs() == ["first first"] * 2


@pytest.mark.parametrize("limit", [("--array", "0-3%1"), ("--array", "0-3", "--gpus", 1)])
def test_the_limit_on_failures_holds_a_sweep_with_retries(server, limit):
    divvy = server.divvy
    sweep = divvy.submit(*limit, "--max-failures", 1, "--retries", 3, "--", "false")
    assert divvy.wait_state(f"{sweep}_0", "failed")["retried"] == 3
    others = [divvy.show(f"{sweep}_{index}") for index in (1, 2, 3)]
    assert [(task["attempt"], bool(task["hold"])) for task in others] == [(0, True)] * 3


def slurm(divvy, program, *words):
    return harness.run(harness.PROGRAMS / "srun" / program, *map(str, words), env=divvy.env)


def test_slurms_commands_show_and_cancel_a_job_between_runs(box):
    server = Server(box, 1)
    divvy = server.divvy
    job, other = requeued_job(divvy), requeued_job(divvy)
    assert "Requeue=1 Restarts=1 " in slurm(divvy, "scontrol", "show", "job", job).stdout
    divvy.run("release", job)
    divvy.wait_state(job, "running")
    server.skip(600)
    slurm(divvy, "scontrol", "requeuehold", job)
    divvy.wait_state(job, "pending")
    divvy.run("change", job, "--no-requeue")
    assert "Requeue=0 Restarts=2 " in slurm(divvy, "scontrol", "show", "job", job).stdout
    assert "-t RUNNING" in slurm(divvy, "scancel", "-t", "PENDING", "--me").stderr
    assert [divvy.show(one)["state"] for one in (job, other)] == ["pending", "pending"]
    slurm(divvy, "scancel", "-t", "PENDING", job)
    assert [divvy.show(one)["state"] for one in (job, other)] == ["cancelled", "pending"]
    assert int(slurm(divvy, "sacct", "-nXP", "-j", job, "-o", "elapsedraw").stdout) in range(600, 1200)
    assert re.search(r"ran +1\dm\w* in 2 runs", divvy.run("show", job).stdout)
    slurm(divvy, "scancel", "-t", "RUNNING", "--me")
    assert divvy.show(other)["state"] == "cancelled"


def test_a_new_dependency_neither_delays_nor_cancels_a_started_task(server):
    divvy, sweep = server.divvy, Sweep(server)
    other = server.other("--hold")
    divvy.run("change", sweep.id, "--dependency", f"afterok:{other}")
    sweep.fail()
    sweep.await_runs(2)
    sweep.rest()
    divvy.run("cancel", other)
    sweep.await_state("cancelled", index=1)
    divvy.run("resume", sweep.task)
    sweep.await_runs(3)


def test_a_task_between_runs_keeps_its_dropped_value(server):
    divvy, sweep = server.divvy, Sweep(server)
    divvy.run("hold", sweep.id)
    sweep.enter("retrying")
    divvy.run("change", sweep.id, "--param", "seed=3")
    assert [sweep.shown(index)["state"] for index in range(3)] == ["pending", "cancelled", "pending"]


def test_the_limit_on_failures_holds_no_task_between_runs(server):
    sweep = Sweep(server, "--max-failures", 1, "--retries", 0)
    sweep.rest()
    sweep.await_runs(1, index=1)
    sweep.fail(index=1)
    until(lambda: sweep.shown(2)["hold"], "the waiting task is held")
    assert not sweep.shown()["hold"]


def test_a_held_task_moves_but_is_not_retried(server):
    divvy, sweep = server.divvy, Sweep(server)
    divvy.run("hold", sweep.id)
    divvy.run("hold", sweep.task)
    sweep.enter("moving")
    divvy.run("hold", sweep.task)
    sweep.finish_saving()
    sweep.await_runs(2)
    sweep.fail()
    sweep.await_state("pending")
    server.cycle()
    assert (sweep.shown()["moves"], sweep.shown()["reason_code"], len(sweep.runs())) == (1, "held_by_owner", 2)


def test_times_add_up_over_a_move(box):
    server = Server(box, 1)
    divvy, job = server.divvy, server.training("a")
    server.skip(600)
    server.other()
    server.await_run(job, "a", 2)
    shown = divvy.show(job)
    assert shown["past_run_us"] >= 600 * 10**6
    divvy.run("cancel", job)
    divvy.wait(job)
    assert re.search(r"ran +1\dm\w* in 2 runs", divvy.run("show", job).stdout)
    assert re.search(r"waited (\dm)?\S*s in all", divvy.run("why", job).stdout)


# ---- every verb, in a random order ----

VERBS = (
    "change {id} --env RATE={value}",
    "change --sweep {id} -- sh train.sh {value} {{seed}}",
    "change {id} --param seed=2..4",
    "change --mine --env RATE={value}",
    "change --state running -- sh train.sh {value} {{seed}}",
    "change --mine --gpu-mem 9G",
    "change {id}_[0-2] --env RATE={value}",
    "change {task} --env RATE={value}",
    "change {task} -- sh train.sh {value} {{seed}}",
    "cancel --name part --waiting",
    "hold {task}",
    "hold {id}",
    "hold --mine",
    "release {task}",
    "release --sweep {id}",
    "pause {task}",
    "pause --sweep {id}",
    "resume {task}",
    "requeue {task}",
    "signal STOP {task}",
    "signal CONT {task}",
)
EVENTS = ("crash", "finish_saving", "finish_saving", "fail")


class Promises:
    """What the owner of a sweep may expect of its first task."""

    def __init__(self, sweep):
        self.sweep, self.divvy = sweep, sweep.divvy
        self.values, self.history = {"first"}, []
        self.argument, self.request = "first", sweep.shown()["request"]
        self.paused_in = sweep.shown()["attempt"] if sweep.shown().get("paused") else None

    def apply(self, step):
        sweep, value = self.sweep, f"value{len(self.history)}"
        self.history.append(step)
        if step == "crash":
            self.divvy.kill()
            self.divvy.start()
        elif step in EVENTS:
            getattr(sweep, step)()
        elif step.startswith("change {id}_") and self.may_lack_waiting_task():
            pass  # It would not be refused, and it names the task.
        elif not self.divvy.run(
            *step.format(id=sweep.id, task=sweep.task, value=value).split(), check=False
        ).returncode:
            if step.startswith("change {task}"):
                self.values.add(value)
            if step.startswith("change {task} -- "):
                self.argument = value
            if step.startswith(("pause", "signal STOP")):
                self.paused_in = self.paused_in or sweep.shown()["attempt"]
            if step.startswith(("resume", "signal CONT")):
                self.paused_in = None
        self.check()

    def may_lack_waiting_task(self):
        last = self.sweep.shown(2)
        return last["state"] != "pending" or last["attempt"] or not last["hold"]

    def check(self):
        job = self.sweep.shown()
        assert job["state"] not in harness.ENDED, self.history
        assert set(" ".join(self.sweep.runs()).split()) <= self.values, self.history
        assert (job["argv"][2], job["request"]) == (self.argument, self.request), self.history
        assert job.get("paused", False) == bool(self.paused_in), self.history
        assert job["attempt"] == (self.paused_in or job["attempt"]), self.history


@pytest.mark.slow
@pytest.mark.sampled
@pytest.mark.parametrize("seed", range(FIRST_SEED, FIRST_SEED + (20 if host.FULL else 1)))
@pytest.mark.parametrize("situation", SITUATIONS)
def test_no_verb_changes_a_task_unless_it_names_it_or_starts_a_paused_one(server, situation, seed):
    sweep, steps = Sweep(server, "--name", "part"), [*VERBS, *EVENTS]
    sweep.enter(situation)
    promises = Promises(sweep)
    random.Random(f"{situation} {seed}").shuffle(steps)
    for step in *steps, "pause {task}", "finish_saving":
        promises.apply(step)

    def has_left_its_run():
        promises.apply("requeue {task}")
        return sweep.shown()["state"] == "pending"

    until(has_left_its_run, "its run has ended")
    for job in server.divvy.json("queue")["jobs"]:
        if job["id"] != sweep.id:
            server.divvy.run("cancel", job["id"], check=False)
    server.cycle()
    promises.check()
    (sweep.folder / f"fail.{sweep.id}").unlink(missing_ok=True)
    runs = len(sweep.runs())
    promises.apply("resume {task}")
    sweep.await_runs(runs + 1)
    promises.check()


def test_wait_does_not_take_an_earlier_run_for_the_result_of_a_cancelled_job(box):
    box.machine.up("rtx4090")
    divvy = box.divvy.start()
    job = divvy.submit("--retries", 1, "--", "sh", "-c", "until [ -e go ]; do sleep 0.05; done; exit 3")
    divvy.wait_state(job, "running")
    divvy.run("hold", job)
    (box.folder / "go").touch()
    divvy.wait_state(job, "pending")
    divvy.run("cancel", job)
    assert divvy.run("wait", job, check=False).returncode == 130
