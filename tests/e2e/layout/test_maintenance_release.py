"""A script can unload the driver or reset a GPU as soon as maintenance reports it released."""

import contextlib
import pathlib

import pytest

from harness import until
from stuck import unkillable

pytestmark = pytest.mark.root


def watch_worker(divvy):
    for pid in divvy.processes():
        with contextlib.suppress(OSError):  # it has ended
            if b"--child\0watch" in pathlib.Path(f"/proc/{pid}/cmdline").read_bytes():
                return pid
    return None


@pytest.mark.parametrize(("gpus", "work"), [((), ("reload",)), (("gpu0",), ("reset", "gpu0"))], ids=["all", "one"])
def test_divvyds_own_worker_is_waited_for(box, gpus, work):
    box.machine.up("a100-80gb:2")
    divvy = box.divvy
    divvy.configure("cards:\n  default: {pool: queue, mode: whole}\n")
    divvy.start()
    assert divvy.wait(divvy.submit("--gpus", "1", "-o", "/dev/null", "--", "true"))["state"] == "completed"

    def phase():
        return divvy.json("maintenance", "status")["phase"]

    with unkillable(until(lambda: watch_worker(divvy), "the worker runs")):
        divvy.run("maintenance", "begin", "--no-wait", *gpus)
        until(lambda: "the GPUs are released" in divvy.said(), "divvyd has stopped its workers")
        assert phase() == "waiting", "a worker that has not exited may have its GPUs open"
    until(lambda: phase() == "away", "the GPUs are released")
    box.machine.sim(*work)
    divvy.run("maintenance", "end")
