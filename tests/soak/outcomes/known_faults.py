"""Faults of Divvy that the soak expects until they are fixed. None may remain in a release.

Each explains only the findings that have its symptom and its circumstances, in any scene or mix.
Its own scene must show it: the soak fails when that no longer happens, so that the entry is removed.
"""
from collections.abc import Callable
from math import inf
from typing import Any, NamedTuple

from . import oracle
from .oracle import Finding
from .record import Job, Record, Service

UNSERVED = ("stopped for a start that did not follow", "stopped again for nothing")


class KnownFault(NamedTuple):
    name: str
    scene: str
    kinds: tuple[str, ...]
    subject: type
    circumstances: Callable[[Record, Finding, Any], bool]

    def explains(self, record: Record, finding: Finding) -> bool:
        work = record.jobs.get(finding.subject) or record.services.get(finding.subject)
        return finding.kind in self.kinds and isinstance(work, self.subject) and self.circumstances(record, finding, work)


KNOWN_FAULTS: list[KnownFault] = []


def known(scene: str, subject: type, *kinds: str) -> Callable:
    def register(circumstances: Callable[[Record, Finding, Any], bool]) -> None:
        KNOWN_FAULTS.append(KnownFault(circumstances.__name__, scene, kinds, subject, circumstances))
    return register


def _other_model_runs(record: Record, service: Service, time: float) -> bool:
    """Both may sleep, and so take turns."""
    others = [other for other in record.services.values() if other is not service and other.sleep_after < inf]
    return service.sleep_after < inf and any(run.alive(time) for other in others for run in other.runs)


def _job_waits(record: Record, time: float) -> bool:
    return any(oracle.is_waiting(record, job, time) for job in record.jobs.values())


# ---- services ----

@known("replica_crashes_with_a_job_waiting", Service, "stays down after a crash")
def second_crash_costs_a_service_its_gpu(record: Record, finding: Finding, service: Service) -> bool:
    crashes = [run for run in service.runs if run.crashed and run.end <= finding.begin]
    return len(crashes) >= 2 and any(run.start > crashes[-1].start and run.gpus & crashes[-1].gpus
                                     for job in record.jobs.values() for run in job.runs)


@known("two_models_with_a_preempting_qos", Job, *UNSERVED)
def second_model_preempts_a_job_and_does_not_start(record: Record, finding: Finding, job: Job) -> bool:
    return all(isinstance(claimant, Service) and _other_model_runs(record, claimant, finding.begin)
               for claimant in oracle.claimants(record, job, finding.begin))


@known("models_swap_with_a_job_waiting", Service, "waits beside its owner's idle model")
def waiting_job_ends_the_swapping_of_models(record: Record, finding: Finding, _: Service) -> bool:
    return _job_waits(record, record.deadline(finding.begin))


@known("job_needs_the_gpus_of_two_models", Service, *UNSERVED)
def model_leaves_a_borrowed_gpu_for_a_job_that_cannot_start(record: Record, finding: Finding, service: Service) -> bool:
    wide = any(claimant.gpus == len(record.gpu_mib) for claimant in oracle.claimants(record, service, finding.begin))
    return wide and service.sleep_after < inf and len(record.services) > 1


@known("model_wakes_during_a_sweep", Service, "is passed by many jobs")
def waking_replica_waits_behind_pending_jobs(record: Record, finding: Finding, service: Service) -> bool:
    before = [run for run in service.runs if run.start < finding.begin]
    return bool(before) and oracle.cause(record, service, before[-1]) == "sleep"


@known("model_needs_both_gpus", Service, "refused")
def personal_queue_limits_services_to_half_of_the_gpus(record: Record, finding: Finding, service: Service) -> bool:
    return record.configuration == "personal" and "services.gpus" in service.refusal
