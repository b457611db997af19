"""crashes.py - finds the Divvy processes that crashed during a test.

In a test build, a crashing process leaves a file in DIRECTORY (tests/lib/test_traps.c).
tests/conftest.py fails the test that ran it. A test that crashes a process on purpose says so:

    os.kill(worker, signal.SIGSEGV)
    crashes.expect(worker)
"""
import contextlib
import os
import pathlib
import signal
import time

import harness

DIRECTORY = pathlib.Path("/tmp/divvy-test-crashes")
REPORT = "report"  # a sanitizer adds ".PID"
CLOCK_TICK = 0.02  # a file's time can be this much behind


def prepare() -> None:
    with contextlib.suppress(FileExistsError):
        DIRECTORY.mkdir()
        DIRECTORY.chmod(0o1777)  # processes of every user write there
    if harness.sanitized():
        log = f"log_path={DIRECTORY}/{REPORT}"
        os.environ.setdefault("ASAN_OPTIONS", f"{log}:verify_asan_link_order=0")  # python3 loads the simulated driver
        os.environ.setdefault("UBSAN_OPTIONS", log)


def is_ours(test: str, root: str, file: str) -> bool:
    """Other test files run at the same time. A crash that names neither a test nor an instance counts for anyone."""
    if test:
        return test.partition("::")[0] == file
    return not root or any(part in harness.BOX_NAMES or part.startswith("pytest-of-") for part in root.split("/"))


def take(file: str, since: float) -> list[str]:
    """Removes the records that processes of this test file have written since then, and describes each."""
    found = []
    for path in DIRECTORY.glob("[0-9]*"):
        with contextlib.suppress(FileNotFoundError, PermissionError):  # gone, or another user's
            if path.stat().st_mtime < since - CLOCK_TICK:
                continue
            text = path.read_text(errors="replace")
            if not text:  # it is being written
                time.sleep(0.5)
                text = path.read_text(errors="replace")
            number, program, test, root, *_ = text.split("\n") if text else (signal.SIGSEGV, "a program", "", "")
            if is_ours(test, root, file):
                path.unlink()
                found.append(f"{program} (PID {path.name}) died of {signal.Signals(int(number)).name}")
                report = DIRECTORY / f"{REPORT}.{path.name}"
                found[-1] += "\n" + report.read_text(errors="replace")
                report.unlink()
    return found


def expect(pid: int) -> None:
    """Waits until that process has recorded its crash, which then fails no test."""
    path = DIRECTORY / str(pid)
    harness.until(lambda: path.exists() and os.path.getsize(path), f"process {pid} has crashed")
    path.unlink()
