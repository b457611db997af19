"""real_nvidia.py - NVIDIA's own libraries on a simulated machine, inside tests/nvidia/host.

    machine = real_nvidia.up(box.machine, "a100-80gb")
    trace = real_nvidia.Trace(machine)
    real_nvidia.smi(machine, "-mig", "1")
    assert [line.name for line in trace.take() if line.kind == "write"] == ["unbind", "reset", "bind"]

tests/nvidia/standin/trace.h describes the files behind Trace, delay_requests and held_reset.
"""

import collections
import contextlib
import pathlib

import real_nvml
from harness import run

DIRECTORY = pathlib.Path(real_nvml.DIRECTORY) if real_nvml.DIRECTORY else None
REQUESTS = ("alloc", "free", "control", "ioctl")

Line = collections.namedtuple("Line", "pid kind name gpu status")


def version():
    assert DIRECTORY, "this test needs NVIDIA's libraries; run it with `tests/nvidia/host 550`"
    return real_nvml.VERSION


def branch():
    return int(version().split(".")[0])


def up(machine, *arguments):
    """machine.up for a caller that must not fall back to the simulated NVML."""
    return machine.up(*arguments, "--driver", version())


def smi(machine, *arguments, **more):
    return run(DIRECTORY / "bin/nvidia-smi", *arguments, env=machine.env, **more)


class Trace:
    """The requests of all processes on the machine, from now on."""

    def __init__(self, machine):
        self.path, self.taken = machine.folder / "standin.trace", 0
        self.path.write_text("")
        self.path.chmod(0o666)

    def take(self):
        """The lines since the previous call."""
        lines = self.path.read_text().split("\n")[self.taken : -1]
        self.taken += len(lines)
        return [Line(int(pid), *words, int(status, 16)) for pid, *words, status in map(str.split, lines)]

    def count_requests(self):
        return sum(line.kind in REQUESTS for line in self.take())


def delay_requests(machine, microseconds):
    (machine.folder / "standin.delay").write_text(f"{microseconds}\n")


@contextlib.contextmanager
def held_reset(machine):
    """Meanwhile, an A100's mode switch stops between unbind and bind."""
    path = machine.folder / "standin.hold-reset"
    path.touch()
    try:
        yield
    finally:
        path.unlink()


def is_unbound(machine, gpu):
    return "driver:none" in machine.status()["cards"][gpu]["faults"]
