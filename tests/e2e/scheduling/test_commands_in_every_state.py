"""What divvyd acknowledges happens: every job command in every state, with random commands and crashes after it.

A job stays in each state until the test lets it go on, and a model says what its owner must then see.
Each seed has six of the pairs of a state and a command. DIVVY_TEST_FULL covers them all, and
DIVVY_SEED is the first seed.
"""

import itertools
import math
import os
import random
import shlex

import pytest

import harness
import host
from harness import until

CONFIG = """
cards: {{default: {{pool: queue, mode: slices}}}}
kill_wait: 10m
driver_timeout: 10m
prolog_time: 10m
prolog: {0}/prolog
epilog: {0}/epilog
qos:
  normal: {{preempt: "signal:USR1", grace: 1h}}
  urgent: {{priority: 10, preempts: [normal]}}
"""
# Each prolog, program and epilog of the job under test adds a line to `steps`, and waits for its own file.
STEP = """#!/bin/sh
cd {folder}/"$DIVVY_JOB_ID" 2>/dev/null || exit 0
n=$(($(wc -l <steps) + 1))
{traps}
echo {name} >>steps
until [ -e go.$n ]; do sleep 0.05; done
"""
TRAPS = "trap 'echo TERM >>signals.$n' TERM; trap 'echo USR1 >>signals.$n' USR1"

# The effect of a command, and the jobs that it applies to.
COMMANDS = {
    "cancel {id}": ("cancel", "any"),
    "cancel --sweep {id}": ("cancel", "any"),
    "cancel --name tested --state running,waiting": ("cancel", "any"),
    "cancel --name tested --state running": ("cancel", "started"),
    "cancel --name tested --waiting": ("cancel", "waiting"),
    "hold {id}": ("hold", "any"),
    "hold --sweep {id}": ("hold", "waiting"),
    "hold --mine": ("hold", "waiting"),
    "hold {id}-{id}": ("hold", "waiting"),
    "release {id}": ("release", "held"),
    "release --mine": ("release", "held"),
    "requeue {id}": ("requeue", "requeueable"),
    "scontrol requeuehold {id}": ("requeue_and_hold", "not cancelled"),
}
# The way to each state. "preparing" and "exited" last while the driver hangs.
STATES = {
    "pending": ["submit_behind_another"],
    "preparing": ["submit_to_a_hung_driver"],
    "prolog": ["submit_behind_another", "go_on"],
    "running": ["submit_behind_another", "go_on", "go_on"],
    "requeued": ["submit_behind_another", "go_on", "go_on", "requeue {id}"],
    "preempted": ["submit_behind_another", "go_on", "go_on", "preempt"],
    "epilog": ["submit_behind_another", "go_on", "go_on", "go_on"],
    "preempted in the epilog": ["submit_behind_another", "go_on", "go_on", "go_on", "preempt"],
    "exited": ["submit_behind_another", "go_on", "go_on", "go_on", "exit_to_a_hung_driver"],
}
PAIRS = list(itertools.product(STATES, COMMANDS))
random.Random(0).shuffle(PAIRS)
PAIRS_PER_SEED = 6
SEEDS = math.ceil(len(PAIRS) / PAIRS_PER_SEED) if host.FULL else 1
FIRST_SEED = int(os.environ.get("DIVVY_SEED") or 1)


class Job:
    """One job, and what has been promised about it."""

    def __init__(self, box):
        self.box, self.divvy = box, box.divvy
        self.history = []
        self.phase = "pending"  # or preparing, prolog, program, epilog, exited, ended
        self.steps, self.signals = [], {}
        self.other = None  # an urgent job that has the GPU, or waits for it
        self.hung = self.held = self.cancelled = False
        self.stopped = self.preempted = False  # in this attempt
        self.has_run = False  # an earlier attempt has started its program
        self.due = False  # another attempt follows this one
        self.finished = False  # the program of the last attempt has exited by itself
        slices = self.divvy.json("gpus")["cards"][0]["slices"] or []
        self.slice = "4g.20gb" if any(one["profile"] == "7g.40gb" for one in slices) else "7g.40gb"

    # ---- the model ----

    def enter(self, phase):
        self.has_run |= phase == "pending" and "program" in self.steps
        self.phase = phase
        if phase in ("prolog", "program", "epilog"):
            self.steps.append(phase)

    def start_if_free(self):
        if self.phase == "pending" and not self.held and not self.other:
            self.stopped = self.preempted = self.due = self.finished = False
            self.enter("prolog")

    def send(self, signal):
        if self.phase == "program":
            self.signals.setdefault(len(self.steps), set()).add(signal)

    def stop(self):
        self.stopped = True
        self.send("TERM")
        if self.phase == "prolog":
            self.enter("epilog")

    def is_started(self):
        return self.phase not in ("pending", "preparing")

    def is_among(self, jobs):
        return {
            "any": True,
            "started": self.is_started() or self.has_run,
            "waiting": not self.is_started() and not self.has_run,
            "held": self.held,
            "requeueable": self.is_started() and not self.cancelled,
            "not cancelled": not self.is_started() or not self.cancelled,
        }[jobs]

    def cancel(self):
        self.cancelled = True
        if self.phase == "pending":
            self.enter("ended")
        elif self.is_started():
            self.stop()

    def hold(self):
        self.held = True

    def release(self):
        self.held = False
        self.start_if_free()

    def requeue(self):
        self.due = True
        self.stop()

    def requeue_and_hold(self):
        self.held = True
        if self.is_started():
            self.requeue()

    # ---- what happens to the job ----

    def submit(self, *options):
        program = self.box.folder / "program"
        self.id = self.divvy.submit("--name", "tested", "--slice", self.slice, *options, "--", program)
        self.folder = self.box.folder / "jobs" / str(self.id)
        self.folder.mkdir()
        (self.folder / "steps").touch()

    def submit_other(self):
        self.other = self.divvy.submit("--qos", "urgent", "--slice", self.slice, "--", "sleep", 3600)

    def remove_other(self):
        self.divvy.run("cancel", self.other)
        self.divvy.wait(self.other)
        self.other = None

    def set_hung(self, hung):
        self.box.machine.sim("fault", "gpu0", "hang" if hung else "none")
        self.hung = hung

    def submit_behind_another(self):
        self.submit_other()
        self.submit()

    def submit_to_a_hung_driver(self):
        self.set_hung(True)
        self.submit()
        self.enter("preparing")

    def preempt(self):
        self.submit_other()
        self.stopped = self.preempted = True
        self.due = self.phase == "program"  # one that has finished keeps its result
        self.send("USR1")

    def open_gate(self):
        (self.folder / f"go.{len(self.steps)}").touch()

    def exit_to_a_hung_driver(self):
        self.set_hung(True)
        self.open_gate()
        self.enter("exited")

    def go_on(self):
        if self.phase == "pending":
            if self.other:
                self.remove_other()
            else:
                self.divvy.run("release", self.id)
                self.held = False
        elif self.phase == "prolog":
            self.open_gate()
            self.enter("program")
        elif self.phase == "program":
            self.open_gate()
            self.finished = not self.stopped
            self.enter("epilog")
        else:
            returns = self.due or self.phase == "preparing"
            if self.hung:
                self.set_hung(False)
            else:
                self.open_gate()
            self.enter("pending" if returns and not self.cancelled else "ended")
        self.start_if_free()

    def crash(self):
        self.divvy.kill()
        self.divvy.launch()
        until(lambda: self.divvy.known_state(self.id) if self.hung else self.divvy.answers(), "divvyd is back")

    def command(self, line):
        effect, jobs = COMMANDS[line]
        words = line.format(id=self.id).split()
        if words[0] == "scontrol":
            done = harness.run(harness.PROGRAMS / "srun/scontrol", *words[1:], env=self.divvy.env, check=False)
        else:
            done = self.divvy.run(*words, check=False)
        if self.is_among(jobs):
            assert done.returncode == 0, done.stderr
            getattr(self, effect)()
        elif "{id}" in line and "--sweep" not in line:
            assert done.returncode != 0, "it was acknowledged, but cannot happen"
        if self.other and line == "hold --mine":
            self.divvy.run("release", self.other, check=False)

    # ---- what its owner sees ----

    def states(self):
        if self.phase == "ended":
            kept = ["completed"] if self.finished else []
            return ["cancelled", *kept] if self.cancelled else kept
        if not self.is_started():
            return [self.phase]
        if self.stopped or self.phase == "exited":
            return ["ending"]
        return ["starting" if self.phase == "prolog" else "running"]

    def is_as_promised(self):
        steps = (self.folder / "steps").read_text().split()
        assert steps == self.steps[: len(steps)], "it has started again"
        signals = {int(path.suffix[1:]): set(path.read_text().split()) for path in self.folder.glob("signals.*")}
        assert all(got <= self.signals.get(step, set()) for step, got in signals.items()), f"it got {signals}"
        job = self.divvy.ask("GET", f"/v1/jobs/{self.id}")[1]
        assert job["state"] in self.states() or job["state"] not in harness.ENDED, f"it is {job['state']}"
        if self.phase == "exited" and not job["exit"]:
            return False
        assert bool(job["hold"]) == self.held
        return steps == self.steps and signals == self.signals and job["state"] in self.states()

    def do(self, event, crashes=False):
        self.history.append(f"{event} in {self.phase}" + ", then a crash" * crashes)
        try:
            if event in COMMANDS:
                self.command(event)
            else:
                getattr(self, event)()
            if crashes:
                self.crash()
            until(self.is_as_promised, f"the job is {self.states()} after {self.steps} and {self.signals}", every=0.05)
        except AssertionError as failure:
            raise harness.Failed("\n".join([str(failure), *self.history])) from None

    def next_event(self, dice):
        may_be_preempted = self.phase in ("program", "epilog") and not self.stopped and not self.other
        may_be_preempted &= not any(event.startswith("preempt ") for event in self.history)  # or it would back off
        if self.history[-3:] == [event for event in self.history[-3:] if event.count(" in exited")]:
            return "go_on"  # divvyd does not wait for the driver for ever
        if dice.random() < 0.3:
            return dice.choice(list(COMMANDS))
        return "preempt" if may_be_preempted and dice.random() < 0.2 else "go_on"


def write_script(box, name, traps=""):
    path = box.folder / name
    path.write_text(STEP.format(folder=shlex.quote(str(box.folder / "jobs")), name=name, traps=traps))
    path.chmod(0o755)


@pytest.fixture
def server(box):
    (box.folder / "jobs").mkdir()
    write_script(box, "prolog")
    write_script(box, "program", TRAPS)
    write_script(box, "epilog")
    box.machine.up("a100-40gb")
    box.divvy.configure(CONFIG.format(box.folder))
    box.divvy.start()
    yield box
    box.machine.sim("fault", "gpu0", "none")


def finish(job, dice=None):
    while job.phase != "ended":
        job.do(job.next_event(dice) if dice else "go_on", crashes=bool(dice) and dice.random() < 0.1)
    if job.other:
        job.remove_other()
    assert job.is_as_promised()


def job_in(box, state):
    job = Job(box)
    for event in STATES[state]:
        job.do(event)
    return job


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(FIRST_SEED, FIRST_SEED + SEEDS))
@pytest.mark.sampled
def test_what_is_acknowledged_happens(server, seed):
    dice = random.Random(seed)
    for i in range(PAIRS_PER_SEED):
        state, command = PAIRS[(seed * PAIRS_PER_SEED + i) % len(PAIRS)]
        job = job_in(server, state)
        job.do(command, crashes=dice.random() < 0.5)
        finish(job, dice)


def test_only_its_id_holds_a_requeued_job_that_is_saving_its_checkpoint(server):
    job = job_in(server, "requeued")
    for command in "hold --mine", "hold --sweep {id}", "hold {id}-{id}", "hold {id}", "release --mine":
        job.do(command)
    job.do("cancel --name tested --state running,waiting")
    finish(job)


def test_the_hold_of_a_running_job_is_shown(server):
    job = job_in(server, "running")
    job.do("hold {id}")
    assert "held if it returns to the queue" in " ".join(server.divvy.run("show", job.id).stdout.split())
    finish(job)
    assert "returns to the queue" not in server.divvy.run("show", job.id).stdout


def test_cancelling_the_waiting_jobs_leaves_a_preempted_one_alone(server):
    job = job_in(server, "preempted")
    job.do("cancel --name tested --waiting", crashes=True)
    finish(job)


def test_a_requeue_outlasts_a_crash_and_a_preemption_that_came_too_late(server):
    job = job_in(server, "preempted in the epilog")
    job.do("scontrol requeuehold {id}", crashes=True)
    job.do("go_on")
    assert server.divvy.show(job.id)["reason_code"] == "held_by_owner"
