"""Every verb, in a random order, on a task that is moving, retrying, paused or requeued."""

import contextlib
import os
import signal
from random import Random

import harness

from .deployment import Deployment
from .jobs import Job
from .workload import action, any_user, long_only

SECONDS_BETWEEN = {"verbs_between_runs": 15}
NAMED = "named"  # the value that only a change of the task itself gives its variable


class Task:
    """The first of a sweep. The second is held, so that changes of the sweep have a task to reach."""

    def __init__(self, site: Deployment, dice: Random) -> None:
        self.site, self.dice = site, dice
        self.request = "--gpu-mem", "8G", "--card", f"gpu{dice.choice(site.profile.partitioned)}"
        options = "--resumable", "--retries", 5, "--param", "memory=1G,2G", "--hold"
        self.sweep = Job(site, any_user(site, dice), *self.request, *options, memory="{memory}", runs=2, limit="2h")
        self.sweep.requeues = 1
        self.sweep.ends |= {"cancelled"}
        self.label = f"{self.sweep.id}_0"
        self.loads = {"0"}  # with which it may run
        self.paused_in = 0  # the attempt
        self.others: list[Job] = []
        site.insist(self.sweep.user, "release", self.label, unless=lambda: not self.sweep.show()["hold"])

    def run(self, *words: object) -> bool:
        return self.site.run(self.sweep.user, *words).returncode == 0

    def change(self, target: object, load: int) -> None:
        self.run("change", target, "--", "job.sh", self.sweep.name, "{memory}", load)

    def change_sweep(self) -> None:
        self.change(self.sweep.id, 1)

    def change_task(self) -> None:
        self.loads.add("2")  # A change without an answer may have been committed.
        self.change(self.label, 2)

    def change_variable(self) -> None:
        targets = (self.sweep.id,), ("--sweep", self.sweep.id), ("--mine",), ("--state", "running")
        self.run("change", *self.dice.choice(targets), "--env", f"SOAK_RATE={self.sweep.name}")

    def change_own_variable(self) -> None:
        self.run("change", self.label, "--env", f"SOAK_RATE={NAMED}")

    def drop_value(self) -> None:
        self.run("change", self.sweep.id, "--param", "memory=2G")

    def pause(self) -> None:
        if self.run(*self.dice.choice((("pause",), ("signal", "STOP"))), self.label):
            self.paused_in = self.paused_in or self.sweep.show()["attempt"]

    def resume(self) -> None:
        def is_free() -> bool:
            job = self.sweep.show()
            return job["state"] in harness.ENDED or not (job.get("paused") or job["hold"])

        self.paused_in = 0
        self.site.insist(self.sweep.user, "resume", self.label, unless=is_free)

    def move(self) -> None:
        self.others.append(Job(self.site, self.sweep.user, *self.request))
        self.site.ledger.finish(self.others[-1].name)

    def fail(self) -> None:
        for run in self.site.ledger.holders(self.sweep.name):
            with contextlib.suppress(ProcessLookupError):
                os.kill(run.pid, signal.SIGTERM)

    def requeue(self) -> None:
        self.run("requeue", self.label)

    def check(self) -> None:
        job = self.sweep.show()
        runs = [run for run in self.site.ledger.runs(self.sweep.name) if run.job == self.sweep.id]
        changed = [run for run in runs if run.events.get("params", "0")[-1] not in self.loads]
        assert not changed, f"{self.sweep} ran with another command: {changed}"
        complete = [run for run in runs if run.devices]
        rates = [run.events.get("rate") for run in complete]  # Another task's filter may precede the first run.
        assert all(rate in (rates[0], [NAMED]) for rate in rates), f"{self.sweep} ran with other variables: {complete}"
        assert all(run.events["params"][:2] == ["1G", "1G"] for run in complete), f"{self.sweep} lost its value"
        assert job["state"] != "cancelled", f"a started task of {self.sweep} was cancelled: {job['reason']}"
        assert job["attempt"] == (self.paused_in or job["attempt"]), f"{self.sweep} started while it was paused"


@action
@long_only
def verbs_between_runs(site: Deployment, dice: Random) -> bool:
    task = Task(site, dice)
    sweep = task.sweep
    site.wait(lambda: site.ledger.holders(sweep.name) or sweep.show()["state"] in harness.ENDED, f"{sweep} starts")
    steps = [task.change_sweep, task.change_task, task.pause, task.resume, task.move, task.fail, task.requeue]
    steps += task.change_variable, task.change_variable, task.change_own_variable, task.drop_value
    for words in ("hold", task.label), ("hold", "--sweep", sweep.id), ("release", task.label):
        steps.append(lambda words=words: task.run(*words))
    dice.shuffle(steps)
    for step in *steps, lambda: task.run("cancel", "--name", sweep.name, "--waiting"):
        step()
        site.linger(dice.uniform(0, 0.5))
        task.check()
    task.resume()
    site.insist(sweep.user, "cancel", sweep.id + 1, unless=lambda: sweep.listed()[-1]["state"] in harness.ENDED)
    has_completed = sweep.finish()
    task.check()
    return all([job.wait() for job in task.others]) and has_completed
