"""stuck.py - makes a process outlast SIGKILL, as one does that writes to a file server that is down.

A tracer holds the process at its exit, with its files and its GPU still open.
"""

import contextlib
import ctypes
import os
import subprocess
import sys
from collections.abc import Iterator

PTRACE_CONT, PTRACE_SEIZE, PTRACE_O_TRACEEXIT, PTRACE_EVENT_EXIT = 7, 0x4206, 0x40, 6


@contextlib.contextmanager
def unkillable(pid: int) -> Iterator[None]:
    """The process runs and gets its signals as usual, but cannot end within this block. Needs root."""
    tracer = subprocess.Popen(
        [sys.executable, "-IS", __spec__.origin, str(pid)], stdin=subprocess.PIPE, stdout=subprocess.PIPE
    )
    with tracer:
        try:
            assert tracer.stdout and tracer.stdout.readline(), f"process {pid} cannot be traced"
            yield
        finally:
            tracer.kill()


def trace(pid: int) -> None:
    ptrace = ctypes.CDLL(None).ptrace
    ptrace.argtypes = [ctypes.c_long] * 4
    if ptrace(PTRACE_SEIZE, pid, 0, PTRACE_O_TRACEEXIT):
        return
    print("tracing", flush=True)
    while (status := os.waitpid(pid, 0)[1]) >> 16 != PTRACE_EVENT_EXIT:
        ptrace(PTRACE_CONT, pid, 0, 0 if status >> 16 else os.WSTOPSIG(status))
    sys.stdin.read()


if __name__ == "__main__":
    trace(int(sys.argv[1]))
