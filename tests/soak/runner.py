"""Runs the soak: rounds of faults under a constant workload, each followed by the checks.

The seed fixes what each action and fault does in each round. How the kernel interleaves them
differs from run to run.
"""
import os
import threading
import time
from collections.abc import Callable, Iterator
from random import Random

import harness

from . import backups, between_runs, faults, invariants, pauses, policy, sweeps, workload
from .deployment import Aborted, Deployment
from .workload import Step

# An operator who did these without a break would leave no GPU to the others.
SECONDS_BETWEEN = {"maintenance": 12, "layout_change": 5, "whole_gpu_job": 3, "whole_gpu_instead_of_share": 20,
                   "yielding_services": 15, "routed_services": 10, "competing_guarantees": 10, "backup": 10,
                   "yielding_replica": 30, **between_runs.SECONDS_BETWEEN, **policy.SECONDS_BETWEEN,
                   **pauses.SECONDS_BETWEEN, **sweeps.SECONDS_BETWEEN}


class Soak:
    def __init__(self, site: Deployment, seed: int, seconds: float = 0) -> None:
        """Without `seconds`, it is the short soak."""
        self.site, self.seed, self.seconds = site, seed, seconds
        left_out = (set() if seconds else workload.LONG_ONLY) | (set() if site.profile.pauses else workload.NEEDS_PAUSES)
        self.actions, self.faults, self.restarts = ([step for step in steps if step not in left_out]
                                                    for steps in (workload.ACTIONS, faults.FAULTS, faults.RESTARTS))
        self.rounds = 0
        self.baselines: dict = {}
        self.threads: list[threading.Thread] = []

    def check(self, invariant: Callable[..., Iterator[str]], *arguments: object) -> None:
        wrong = list(invariant(self.site, *arguments))
        if wrong:
            raise harness.Failed(f"{invariant.__name__}:\n" + "\n".join(wrong[:10]))

    def _start(self, step: Step, delay: float, again: Callable[[], bool]) -> threading.Thread:
        """Repeats a step until it has taken effect, and then while `again` says so."""
        site, dice = self.site, Random(f"{self.seed} {self.rounds} {step.__name__}")

        def attempt() -> bool:
            if not site.moving.is_set():
                return False
            took_effect = step(site, dice)
            site.effects[step.__name__] += took_effect
            site.log("took effect" if took_effect else "had no effect")
            return took_effect

        def lane() -> None:
            try:
                time.sleep(delay)
                if step not in workload.NEEDS_ROOM or not again():
                    site.wait(lambda: site.effects[step.__name__] and step in workload.ACTIONS and not again() or attempt(),
                              f"{step.__name__} takes effect", every=0.3)
                while again():
                    pause = time.monotonic() + dice.uniform(0.5, 1.5) * SECONDS_BETWEEN.get(step.__name__, 1.5)
                    site.wait(lambda: time.monotonic() > pause or not again(), "a pause ends")
                    if again():
                        attempt()
            except Aborted:
                pass
            except BaseException as failure:
                site.log(f"FAILED: {failure!r}")
                site.failures.append(failure)
        thread = threading.Thread(target=lane, name=step.__name__, daemon=True)
        thread.start()
        self.threads = [*filter(threading.Thread.is_alive, self.threads), thread]
        return thread

    def _join(self, threads: list[threading.Thread]) -> None:
        while any(thread.is_alive() for thread in threads):
            if self.site.failures:
                raise Aborted
            self.site.check_daemon()
            self.check(invariants.no_allocation_twice)
            self.check(invariants.guarantees_can_be_kept)
            if self.site.long:
                self.check(invariants.at_most_three_batch_shares)
                self.check(invariants.long_jobs_leave_room)
            time.sleep(0.3)

    def round(self, chosen: list[Step]) -> None:
        """Injects each of these faults once, while every action repeats."""
        self.rounds += 1
        site, dice, calm = self.site, Random(f"{self.seed} {self.rounds}"), threading.Event()
        site.log(f"round {self.rounds}")
        actions = [self._start(step, dice.uniform(0, 2), lambda: not calm.is_set()) for step in self.actions]
        self._join([self._start(step, dice.uniform(1, 6), lambda: False) for step in chosen])
        calm.set()
        site.moving.clear()
        site.log("settle point")
        self.check(invariants.no_gpu_idle_without_reason)
        site.moving.set()
        self._join(actions)
        for step in self.actions:
            if not site.effects[step.__name__]:
                self._join([self._start(step, 0, lambda: False)])
        site.log("drained")
        self.check(invariants.no_gpu_idle_without_reason)
        self.check(invariants.no_allocation_twice)
        self.check(invariants.resources_stay_flat, self.baselines)  # before the history is read, which takes memory
        self.check(invariants.no_pattern_is_damaged)
        self.check(invariants.no_job_lost_or_run_twice)
        self.check(invariants.no_job_killed_within_its_limits)
        self.check(invariants.allocations_fit_requests)

    def restore(self) -> None:
        """Between rounds, because it would undo what the actions have been promised. The next round checks its jobs."""
        self._join([self._start(backups.restore, 0, lambda: False)])

    def run(self) -> None:
        """At least two rounds. divvyd is killed only in the first half, so that a leak can add up in the second."""
        began, seconds = time.monotonic(), self.seconds
        deck = Random(self.seed).sample(self.faults, len(self.faults))
        try:
            self.round(self.restarts + (deck if seconds else deck[::2]))
            while time.monotonic() < began + seconds / 2:
                self.restore()
                self.round(self.restarts + deck)
            if seconds:
                self.restore()
            self.round(deck if seconds else deck[1::2])
            while time.monotonic() < began + seconds:
                self.round(deck)
        except Aborted:
            pass
        except BaseException as failure:
            self.site.failures.append(failure)
        print(self.report(time.monotonic() - began))
        if self.site.failures:
            self.site.log_state()
            deadline = time.monotonic() + 5  # one that waits for a command ends with the server
            for thread in self.threads:
                thread.join(max(0, deadline - time.monotonic()))
            raise self.site.failures[0]
        missing = [step.__name__ for step in self.actions + self.restarts + self.faults
                   if not self.site.effects[step.__name__]]
        assert not missing, f"never took effect: {missing}"

    def report(self, seconds: float) -> str:
        site = self.site
        lines = [f"{site.name}, seed {self.seed}: {self.rounds} rounds in {seconds:.0f} s, "
                 f"{sum(bool(job.id) for job in list(site.jobs.values()))} submissions, {len(site.ledger.runs())} runs"]
        return "\n".join(lines + [f"{count:7}  {name}" for name, count in sorted(site.effects.items())])


def short_soak(box: harness.Box, server: str) -> None:
    with Deployment(box, server) as site:
        Soak(site, int(os.environ.get("DIVVY_SEED") or 1)).run()
