"""The ledger: one file that jobs append to, on another file system than Divvy's state.

A line is `EVENT NAME JOB.ATTEMPT TASK PID FACT...`. Appends are atomic, so the order of the lines
is the order of the events, and no check needs a clock.
"""
import collections
import dataclasses
import pathlib
import threading

import harness


@dataclasses.dataclass
class Run:
    """One execution of job.sh. `job` is 0 for a program outside the queue."""
    name: str
    job: int
    attempt: int
    task: int
    pid: int
    events: dict[str, list[str]] = dataclasses.field(default_factory=dict)
    grown_bytes: int = 0  # its share, once divvyd has reported a larger one

    @property
    def devices(self) -> list[str]:
        return self.events.get("holds", [])[1:]

    @property
    def probe(self) -> int:
        """The process that has its GPU memory, or 0."""
        return int(self.events.get("probe", ["0"])[0])

    @property
    def share_bytes(self) -> int:
        return self.grown_bytes or int(self.events.get("holds", ["0"])[0])

    @property
    def memory_bytes(self) -> int:
        """The size of its share, or of its first device as CUDA reports it."""
        return self.share_bytes or int(self.events.get("sees", ["0"])[0])

    def alive(self) -> bool:
        """A reused PID has another command line."""
        try:
            words = pathlib.Path(f"/proc/{self.pid}/cmdline").read_text().split("\0")
        except OSError:
            return False
        return self.name in words and harness.lives(str(self.pid))


class Ledger:
    def __init__(self, folder: pathlib.Path) -> None:
        self.folder = folder
        for directory in (folder, folder / "locks", folder / "finished"):
            directory.mkdir()
            directory.chmod(0o755 if directory == folder else 0o777)
        self.path = folder / "ledger"
        self.path.touch()
        self.path.chmod(0o666)
        self._offset = 0
        self._lock = threading.Lock()
        self._runs: dict[str, list[Run]] = collections.defaultdict(list)
        self._holding: list[Run] = []

    def _read(self) -> None:
        with open(self.path, "rb") as file:
            file.seek(self._offset)
            complete = file.read().rpartition(b"\n")
        self._offset += len(complete[0] + complete[1])
        for line in complete[0].decode().splitlines():
            event, name, attempt, task, pid, *facts = line.split()
            if event == "start":
                self._runs[name].append(Run(name, *map(int, attempt.split(".")), int(task), int(pid)))
            started = [run for run in self._runs[name] if run.pid == int(pid)]
            if event == "terminated" and not started:
                continue  # The signal came just before its first line.
            run = started[-1]
            run.events[event] = facts
            if event == "holds":
                self._holding.append(run)

    def runs(self, name: str = "") -> list[Run]:
        """Those with this name, or all."""
        with self._lock:
            self._read()
            return list(self._runs[name]) if name else [run for runs in self._runs.values() for run in runs]

    def holders(self, name: str = "") -> list[Run]:
        """Runs that all held their devices at one instant: each began before it and lived after it."""
        with self._lock:
            self._read()
            self._holding = [run for run in self._holding if run.alive()]
            return [run for run in self._holding if name in ("", run.name)]

    def finish(self, name: str) -> None:
        """Lets every present and future run with this name exit with status 0."""
        (self.folder / "finished" / name).touch()

    def finish_run(self, run: Run) -> None:
        self.finish(f"{run.name}.{run.pid}")
