"""One function for each invariant. Each yields sentences that say what is wrong.

None assumes how long anything takes. Safety is judged from the order of the ledger, and progress by
waiting for it as long as any other test would.
"""
import collections
import contextlib
import json
import re
from collections.abc import Callable, Iterator

import harness

from . import reasons
from .deployment import OPERATOR, PER_GPU, Deployment
from .jobs import LONG_LIMIT, Job
from .ledger import Run
from .processes import Process

BY_POLICY = ("timeout", "oom", "preempted", "cancelled")
DAMAGED_PATTERN = "5"  # the exit status of divvy-probe
PERMANENT = ("divvyd", "divvyd-watch", "divvyd-act", "divvy-launcher", "divvy-exporter", "divvy-web")
ON_DEMAND = ("divvyd-people", "divvyd-archive")
# Caches that fill during a run: SQLite's, the event feed and the load history.
MEMORY_ALLOWANCE = 4 << 20
DESCRIPTOR_ALLOWANCE = 3  # the pipes of children that start on demand
CACHED_PROGRAM, CACHED_PROGRAMS_MAX = "anon_inode:bpf-prog", 32  # see host/cgroup/device_program_cache.h


def eventually(site: Deployment, wrong: Callable[[], list[str]]) -> list[str]:
    """What is still wrong when patience runs out."""
    last: list[str] = []

    def right() -> bool:
        last[:] = wrong()
        return not last
    with contextlib.suppress(harness.Failed):
        site.wait(right, "", every=0.2)
    return last


# ---- at any time ----

def no_allocation_twice(site: Deployment) -> Iterator[str]:
    for run in site.ledger.runs():
        if "collision" in run.events:
            yield f"{run} found {run.events['collision'][0]} in use"
    holders = site.on_gpus()
    for gpu, uuid in enumerate(site.gpus):
        runs = [run for run in holders if uuid in run.devices]
        if len(runs) > 1 and not all(run.share_bytes for run in runs):  # a job that returns checks no lock
            yield f"gpu{gpu} has several holders, and one has all of it: {runs}"
        shares = [run for run in holders if uuid in run.devices and run.share_bytes]
        if sum(run.share_bytes for run in shares) > site.memory_bytes[gpu]:
            yield f"the shares of gpu{gpu} exceed its memory: {shares}"


def guarantees_can_be_kept(site: Deployment) -> Iterator[str]:
    """Those on one GPU total at most its time, and have no neighbor whose launches cannot be delayed."""
    shares = [run for run in site.on_gpus() if run.share_bytes and run.name in site.jobs]
    for gpu, uuid in enumerate(site.gpus):
        jobs = [site.jobs[run.name] for run in shares if uuid in run.devices]
        ungated = [job for job in jobs if {"--mps", "--no-shim"} & set(job.options)]
        percent = sum(round(100 * float(job.option("--gpu-compute") or 0)) for job in jobs if job not in ungated)
        if percent > 100:
            yield f"the guarantees of gpu{gpu} total {percent}%: {', '.join(map(str, jobs))}"
        if percent and ungated:
            yield f"gpu{gpu} has a guarantee beside {ungated[0]}"


def at_most_three_batch_shares(site: Deployment) -> Iterator[str]:
    shares = [run for run in site.on_gpus() if run.share_bytes and run.name in site.jobs and site.jobs[run.name].batch]
    for gpu, uuid in enumerate(site.gpus):
        jobs = [site.jobs[run.name] for run in shares if uuid in run.devices]
        if len(jobs) > 3:
            yield f"gpu{gpu} runs {len(jobs)} batch jobs: {', '.join(map(str, jobs))}"


def long_jobs_leave_room(site: Deployment) -> Iterator[str]:
    """They leave one GPU, and half of the CPUs and the RAM. Each of them either names its GPU or has none."""
    running = [site.jobs[run.name] for run in site.on_gpus() if run.name in site.jobs]
    jobs = [job for job in running if job.option("--time") == LONG_LIMIT]
    if len({job.option("--card") for job in jobs} - {""}) == len(site.gpus):
        yield f"long jobs are on every GPU: {', '.join(map(str, jobs))}"
    for option, per_gpu in PER_GPU.items():
        if sum(int(job.option(option).rstrip("M") or 0) for job in jobs) > per_gpu * len(site.gpus) / 2:
            yield f"long jobs have over half of {option}: {', '.join(map(str, jobs))}"


# ---- when all jobs have ended ----

def no_pattern_is_damaged(site: Deployment) -> Iterator[str]:
    """No fault excuses it."""
    for run in site.ledger.runs():
        if run.events.get("error") == [DAMAGED_PATTERN]:
            yield f"the GPU memory of {run} was damaged"


def allocations_fit_requests(site: Deployment) -> Iterator[str]:
    """None is too small, and only a request by size gets a larger one. A slice has a little less than its name says."""
    for job in site.jobs.values():
        size = re.search(r"(\d+)(G|gb)", job.option("--gpu-mem") or job.option("--slice"))
        for run in site.ledger.runs(job.name):
            if not size or not run.devices:
                continue
            ratio = run.memory_bytes / (int(size[1]) << 30)
            may_grow = "--gpu-mem" in job.options and ("--gpu-mem-max" in job.options or not run.share_bytes)
            if ratio < 0.94 or (ratio > 1 and not may_grow and not job.exceeds_share):
                yield f"{job} got {run.memory_bytes >> 20} MiB: {run}"


def attempts_by_name(site: Deployment) -> dict[str, list[dict]]:
    attempts, after = collections.defaultdict(list), 0
    while after is not None:
        page = site.get(f"/v1/history?after={after}&limit=1000")
        for attempt in page["jobs"]:
            attempts[attempt["name"]].append(attempt)
        after = page["next"] or None
    return attempts


def injected_faults(site: Deployment, job: Job, attempt: dict) -> list[str]:
    """The faults that may have ended an attempt."""
    gpus = {None, *(item["gpu"] for item in attempt["place"] or ())}
    return ([name for name, gpu in job.faults if gpu in gpus and (name != "XID 31" or "--mps" in job.options)]
            + ["kill -9 of its supervisor"] * site.killed_supervisors[attempt["id"]])


def describe(job: Job, attempt: dict) -> str:
    return f"attempt {attempt['id']}.{attempt['attempt']} of {job} ended as {attempt['state']} ({attempt['reason']})"


def no_job_lost_or_run_twice(site: Deployment) -> Iterator[str]:
    history = attempts_by_name(site)
    for job in site.jobs.values():
        runs, attempts = site.ledger.runs(job.name), history[job.name]
        if not job.id:
            yield from (f"{job} was refused and ran: {run}" for run in runs)
            continue
        if job.id not in [attempt["id"] for attempt in attempts] and not site.get(f"/v1/jobs/{job.id}"):
            yield f"{job} was acknowledged, and divvyd does not know it"
            continue
        if len({attempt["id"] for attempt in attempts}) > max(job.runs, 1):
            yield f"{job} was submitted once, and exists {len(attempts)} times"
        for key, count in collections.Counter((run.job, run.attempt, run.task) for run in runs).items():
            if count > 1:
                yield f"job, attempt and task {key} of {job} ran {count} times"
            if key[:2] not in [(attempt["id"], attempt["attempt"]) for attempt in attempts]:
                yield f"job, attempt and task {key} of {job} ran, and is not in the history"
        for attempt in attempts:
            yield from _attempt_is_accounted_for(site, job, attempt, attempts)


def _ends_unless_asked(job: Job, faults: list[str]) -> bool:
    """Other faults can keep CUDA from starting, which Divvy may try again."""
    asked = job.requeues or {"--retries", "--requeue-on-fault", "--resumable"} & set(job.options)
    return not asked and set(faults) == {"XID 31"}


def _was_moved(job: Job, attempt: dict, run: Run) -> bool:
    """Only a resumable job moves, only from a slice, and SIGTERM lets it save. The outcome soak judges for whom."""
    on_slice = all(item.get("uuid", "").startswith("MIG-") for item in attempt["place"])
    return "--resumable" in job.options and on_slice and "terminated" in run.events and attempt["reason"].startswith("moving")


def _attempt_is_accounted_for(site: Deployment, job: Job, attempt: dict, attempts: list[dict]) -> Iterator[str]:
    runs = [run for run in site.ledger.runs(job.name) if (run.job, run.attempt) == (attempt["id"], attempt["attempt"])]
    last = all(other["attempt"] <= attempt["attempt"] for other in attempts if other["id"] == attempt["id"])
    faults = injected_faults(site, job, attempt)
    if attempt["state"] == "completed" and job.runs and sum("finished" in run.events for run in runs) != attempt["tasks"]:
        yield f"{describe(job, attempt)}, but its own record is {runs}"
    elif not last and runs and not (faults or job.requeues or _was_moved(job, attempt, runs[0])):
        yield f"{describe(job, attempt)}, and the job ran again without a fault"
    elif not last and runs and _ends_unless_asked(job, faults):
        yield f"{describe(job, attempt)}, and the job ran again although nobody chose that"
    elif last and attempt["state"] not in (*job.ends, *BY_POLICY) and not faults:
        yield f"{describe(job, attempt)} without a fault: {runs}"


def no_job_killed_within_its_limits(site: Deployment) -> Iterator[str]:
    """No fault excuses it. Replicas are cancelled when they are replaced, but have no other limit to exceed."""
    for name, attempts in attempts_by_name(site).items():
        job = site.jobs.get(name)
        for attempt in attempts:
            if attempt["state"] not in BY_POLICY:
                continue
            if job and attempt["state"] not in job.ends:
                yield describe(job, attempt)
            elif attempt.get("service") and attempt["state"] != "cancelled":
                yield f"a replica was killed: {json.dumps(attempt)}"


# ---- at a settle point: no fault is active, and everyone keeps what they hold ----

def no_gpu_idle_without_reason(site: Deployment) -> Iterator[str]:
    """Asks for each idle GPU. The job must start, or wait for a reason that is true."""
    probes = {}
    for gpu in sorted(set(range(len(site.gpus))) - reasons.busy_gpus(site)):
        whole = gpu not in site.profile.shared and site.moving.is_set()  # otherwise it may have a layout
        request = ("--gpus", "1") if whole else ("--gpu-mem", "2G")
        probes[gpu] = Job(site, OPERATOR, *request, "--card", f"gpu{gpu}", "--time", "10m")
        site.ledger.finish(probes[gpu].name)
    unexplained = dict(probes)

    def wrong() -> list[str]:
        said = []
        for gpu, job in list(unexplained.items()):
            objection = "" if site.ledger.runs(job.name) else reasons.objection(site, job.id)
            if objection and gpu not in reasons.busy_gpus(site):
                said.append(f"gpu{gpu} is idle while {job} waits: {objection}")
            else:
                site.effects["idle GPU: " + ("used" if site.ledger.runs(job.name) else "explained")] += 1
                del unexplained[gpu]
        return said
    yield from eventually(site, wrong)
    for job in probes.values():
        job.cancel()


# ---- when nothing runs ----

def descriptor_count(process: Process) -> int:
    """Leaves out the launcher's device programs, as long as they fit into its cache."""
    targets = process.descriptors()
    cached = targets.count(CACHED_PROGRAM) if process.kind == "divvy-launcher" else 0
    return len(targets) - min(cached, CACHED_PROGRAMS_MAX)


def resources_stay_flat(site: Deployment, baselines: dict[Process, tuple[int, int]]) -> Iterator[str]:
    """Compares each process with the first time that it was seen here, which `baselines` keeps."""
    def wrong() -> list[str]:
        said, now = [], {}
        for process in site.processes():
            if process.kind in PERMANENT:
                with contextlib.suppress(OSError):
                    now[process] = process.heap_bytes(), descriptor_count(process)
            elif process.kind.startswith("divvy") and process.kind not in ON_DEMAND:
                said.append(f"{process} is left")
        for process, (memory, descriptors) in now.items():
            first_memory, first_descriptors = baselines.get(process, now[process])
            if memory > first_memory + MEMORY_ALLOWANCE:
                said.append(f"the memory of {process.kind} grew from {first_memory} to {memory} bytes")
            if descriptors > first_descriptors + DESCRIPTOR_ALLOWANCE:
                said.append(f"the descriptors of {process.kind} grew from {first_descriptors} to {descriptors}: "
                            f"{process.descriptors()}")
        said += [f"{path} is left" for path in site.state_path("jobs").iterdir()]
        latest.update(now)
        return said
    latest: dict[Process, tuple[int, int]] = {}
    yield from eventually(site, wrong)
    for process, usage in latest.items():
        baselines.setdefault(process, usage)
        site.log(f"{process.kind} {process.pid}: {usage[0] >> 10} KiB, {usage[1]} descriptors")
