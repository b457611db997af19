"""Jobs that leave their GPU for a pause, by hand and for an urgent job, while another job uses it."""

import time
from collections.abc import Callable
from random import Random

from .deployment import Deployment
from .faults import restart
from .jobs import Job
from .workload import action, any_user, needs_pauses, needs_room, work

SECONDS_BETWEEN = {"paused_job": 3, "job_paused_for_urgent_job": 3}


def large_request(site: Deployment, dice: Random) -> tuple[str, ...]:
    """Two of them, with 55% of the memory in use, do not fit on their GPU together."""
    gpu = dice.choice((site.profile.spare, *site.profile.shared))
    size = ("--gpus", "1") if gpu == site.profile.spare else ("--gpu-mem", f"{site.memory_bytes[gpu] * 6 // 10 >> 30}G")
    return *size, "--card", f"gpu{gpu}"


def large_job(site: Deployment, dice: Random, request: tuple[str, ...], *options: str) -> Job:
    memory = site.memory_bytes[int(request[-1].removeprefix("gpu"))] * 55 // 100
    return Job(site, any_user(site, dice), *request, *options, memory=f"{memory >> 20}M", load="pattern")


def has_continued(job: Job, dice: Random) -> bool:
    """Lets it finish once it is back. True if its only run has been off its GPU."""
    site = job.site
    site.wait(lambda: not job.show().get("paused") or job.ended(), lambda: job.describe("continues"), every=0.2)
    site.linger(0.3)  # for a check of its pattern
    return work(job, dice, 0.5) and bool(job.show().get("off_gpu_us")) and len(site.ledger.runs(job.name)) == 1


def pause_by_hand(site: Deployment, dice: Random, after_each_command: Callable[[], object]) -> tuple[bool, bool]:
    """Whether the job was off its GPU and completed, and whether a guest had that GPU meanwhile."""
    request = large_request(site, dice)
    job = large_job(site, dice, request)
    if not job.holding():
        job.wait()
        return False, False
    pausing = site.spawn(job.user, "divvy", "pause", job.id)
    after_each_command()
    pausing.communicate()
    guest = large_job(site, dice, request)
    was_lent = site.hope(lambda: site.ledger.holders(guest.name) and site.ledger.holders(job.name), 5)
    site.linger(dice.uniform(0, 1))
    site.insist(
        job.user, "resume", job.id, unless=lambda: job.ended() or not job.show().get("paused") or is_resumed(job)
    )
    site.ledger.finish(guest.name)
    after_each_command()
    return has_continued(job, dice), guest.wait() and bool(was_lent)


def is_resumed(job: Job) -> bool:
    return "paused" not in [clause["code"] for clause in job.show().get("reason_facts") or ()]


@action
@needs_pauses
@needs_room
def paused_job(site: Deployment, dice: Random) -> bool:
    return all(pause_by_hand(site, dice, lambda: None))


@action
@needs_pauses
@needs_room
def job_paused_for_urgent_job(site: Deployment, dice: Random) -> bool:
    """One that cannot leave is requeued. Its QOS has a quota, which must let it return."""
    request = large_request(site, dice)
    job = large_job(site, dice, request, "--qos", "pausable")
    job.requeues = 1
    job.ends.add("preempted")
    if not job.holding():
        job.wait()
        return False
    urgent = large_job(site, dice, request, "--qos", "urgent")
    site.hope(lambda: site.ledger.runs(urgent.name), 10)
    site.linger(dice.uniform(0, 1))
    site.ledger.finish(urgent.name)
    return all([has_continued(job, dice), urgent.wait()])


@restart
@needs_pauses
def kill_divvyd_during_a_pause(site: Deployment, dice: Random) -> bool:
    def kill_soon() -> None:
        time.sleep(dice.expovariate(1 / 0.15))
        site.kill_daemon()

    return pause_by_hand(site, dice, kill_soon)[0]
