"""Faults of Divvy that the soak expects until they are fixed. None may remain in a release.

Each explains only the findings that have its symptom and its circumstances, in any scene or mix.
Its own scene must show it: the soak fails when that no longer happens, so that the entry is removed.
"""
from collections.abc import Callable
from typing import Any, NamedTuple

from .oracle import Finding
from .record import Record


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
