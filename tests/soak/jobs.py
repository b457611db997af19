"""A job of the soak: its request, the response, and what may legitimately happen to it."""
import json

import harness

from .deployment import Deployment
from .ledger import Run

LIMIT = "30m"  # never reached
LONG_LIMIT = "2d"  # makes a job long


class Job:
    """Submits job.sh. An array or a job with several tasks has `runs` executions for each attempt; an editor's has none."""

    def __init__(self, site: Deployment, user: str, *options: object, memory: str = "1G", load: "int | str" = 0,
                 runs: int = 1, ends: tuple[str, ...] = ("completed",), submit: bool = True, limit: str = LIMIT) -> None:
        self.site, self.user, self.runs = site, user, runs
        self.options = [str(option) for option in (*(() if "--time" in options or not limit else ("--time", limit)), *options)]
        self.arguments = [memory, str(load)]
        self.ends = set(ends)  # the final states that its own behaviour calls for
        self.requeues = 0  # likewise
        self.faults: list[tuple[str, "int | None"]] = []  # injected faults that may end an attempt on that GPU, or on any
        self.id = 0  # once acknowledged
        self.over = False
        self.batch = submit and not {"--gpu-compute", "--mps"} & set(self.options)  # as a shared GPU counts it
        self.exceeds_share = False  # on purpose
        self.name = site.unique("job")
        self._after = site.newest_job
        site.jobs[self.name] = self
        if submit:
            site.wait(self._submit, f"a job is accepted: {self.options}", every=0.3)

    def __str__(self) -> str:
        return f"job {self.id} ({self.name}: {' '.join(self.options)})"

    def option(self, name: str) -> str:
        """Its value, or "" without it."""
        return self.options[self.options.index(name) + 1] if name in self.options else ""

    def words(self) -> list[str]:
        return ["--name", self.name, *self.options, "--", "job.sh", self.name, *self.arguments]

    def _submit(self) -> int:
        """A submission without an answer may have been committed, so the user looks before repeating it."""
        answer = self.site.json(self.user, "submit", *self.words())
        self.id = answer["id"] if answer else self.look_up()
        self.site.newest_job = max(self.site.newest_job, self.id)
        return self.id

    def listed(self) -> list[dict]:
        """What divvyd lists under its name: one job, or the tasks of an array."""
        self.site.get("/v1/leases")  # a cached list may predate its owner's command, but not a response to this caller
        jobs = self.site.get(f"/v1/jobs?state=all&user={self.user}&after={self._after}")["jobs"]
        return [job for job in jobs if job["name"] == self.name]

    def look_up(self) -> int:
        self.id = min((job["id"] for job in self.listed()), default=0)
        return self.id

    def show(self) -> dict:
        shown = self.site.get(f"/v1/jobs/{self.id}")
        if not shown:
            raise harness.Failed(f"no_job_lost_or_run_twice: {self} was acknowledged, and divvyd does not know it")
        return shown

    def ended(self) -> bool:
        if {"--array", "--param"} & set(self.options):
            return all(job["state"] in harness.ENDED for job in self.listed())
        return self.show()["state"] in harness.ENDED

    def describe(self, what: str) -> str:
        return f"{self} {what}: {json.dumps(self.site.get(f'/v1/jobs/{self.id}/why').get('summary'))}"

    def holding(self) -> "Run | None":
        """Waits until it holds its GPUs. None if it has ended instead."""
        self.site.wait(lambda: self.site.ledger.holders(self.name) or self.ended(), lambda: self.describe("starts"),
                       every=0.2)
        return next(iter(self.site.ledger.holders(self.name)), None)

    def wait(self) -> bool:
        """Waits for its end. True if that was one which its own behaviour calls for."""
        self.site.wait(self.ended, lambda: self.describe("ends"), every=0.2)
        self.over = True
        return self.show()["state"] in self.ends

    def finish(self) -> bool:
        self.site.ledger.finish(self.name)
        return self.wait()

    def cancel(self) -> bool:
        self.ends.add("cancelled")
        self.site.insist(self.user, "cancel", self.id, unless=self.ended)
        return self.wait()
