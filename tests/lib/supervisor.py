"""supervisor.py - divvy-supervise on a job directory, without divvyd."""
import json
import os
import pathlib
import shutil
import socket
import struct
import subprocess
import tempfile

import pytest

import cgroups
import harness
from harness import until

SUPERVISE = harness.PROGRAMS / "divvy-supervise"
UNIFIED = next((p for p in (pathlib.Path("/sys/fs/cgroup/unified"), pathlib.Path("/sys/fs/cgroup"))
                if (p / "cgroup.procs").exists()), None)
USER = 65534 if os.getuid() == 0 else os.getuid()
SECOND = 1_000_000


class Attempt:
    """One job folder and the supervisor on it."""

    def __init__(self, folder):
        self.folder = folder
        self.jobs = folder / "jobs"
        self.work = folder / "work"
        self.dir = self.jobs / "7.1"
        self.tree = f"/divvy-test-{folder.name}"
        self.process = None
        self.under = []  # a program that execs the supervisor
        self.jobs.mkdir(mode=0o700)
        self.work.mkdir(mode=0o755)
        if os.getuid() == 0:
            os.chown(self.work, USER, USER)

    def write(self, *argv, tasks=1, task=None, cgroup=False, job=None, **more):
        """Writes spec.json. `job` and `more` replace fields; `task` is laid over every task."""
        spec = {
            "v": 1, "job_id": 7, "attempt": 1, "uid": USER, "gid": os.getgid() if USER else 0,
            "groups": None, "kill_grace_us": SECOND, "attach_wait_us": 20 * SECOND,
            "root": str(self.folder), "driver_root": str(self.folder / "driver"),
            "cgroup_root": self.tree if cgroup else "", "gate": False,
            "job": {"name": "t", "account": "a", "argv": list(argv), "cwd": str(self.work),
                    "env": [f"PATH={os.environ['PATH']}", "LC_ALL=C"],
                    "output": str(self.work / "out"),
                    "request": {"kind": "nothing", "count": 1}, **(job or {})},
            "tasks": [{"env": [f"DIVVY_TASK_ID={i}"], "devices": [], "limits": {}, **(task or {})}
                      for i in range(tasks)],
        }
        if os.getuid() == 0:
            spec["gid"] = USER
        spec.update(more)
        self.dir.mkdir(mode=0o700)
        (self.dir / "spec.json").write_text(json.dumps(spec))
        return self

    def start(self):
        self.process = subprocess.Popen([*self.under, SUPERVISE, self.dir], stdin=subprocess.DEVNULL,
                                        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        return self

    def started(self):
        return until(lambda: self.read("started"), "the attempt has started")

    def read(self, name):
        path = self.dir / name
        return json.loads(path.read_text()) if path.exists() else None

    def finish(self):
        """Waits for the supervisor, and gives how the job ended."""
        self.process.wait(harness.PATIENCE)
        end = self.read("exit")
        assert end is not None, f"no exit; it said: {self.process.stdout.read()}{self.log()}"
        return end["job"]

    def run(self, *argv, **more):
        return self.write(*argv, **more).start().finish()

    def stop(self, reason="cancel"):
        (self.dir / ".stop").write_text(json.dumps({"v": 1, "reason": reason}))
        (self.dir / ".stop").rename(self.dir / "stop")

    def limit(self, limit_us):
        """Another time limit, counted from the start as the first one was."""
        (self.dir / ".limit").write_text(json.dumps({"v": 1, "limit_us": limit_us}))
        (self.dir / ".limit").rename(self.dir / "limit")

    def log(self):
        path = self.dir / "supervise.log"
        return path.read_text() if path.exists() else ""

    def output(self, name="out"):
        path = self.work / name
        return path.read_text() if path.exists() else ""

    def says(self, text):
        until(lambda: text in self.output(), f"the job says {text!r}")

    def alive(self):
        """Processes of the job; a supervisor does not carry the mark itself."""
        return [pid for pid in harness.processes_with("DIVVY_ROOT", self.folder)]

    def end(self):
        if self.process and self.process.poll() is None:
            self.process.kill()
            self.process.wait()
        harness.kill_all(self.alive)
        for top in [harness.CGROUPS / self.tree[1:], *harness.CGROUPS.glob(f"*{self.tree}")]:
            for path, _, _ in os.walk(top, topdown=False):
                cgroups.remove(pathlib.Path(path))


@pytest.fixture
def attempt():
    folder = pathlib.Path(tempfile.mkdtemp(prefix="ds-"))
    folder.chmod(0o755)
    one = Attempt(folder)
    try:
        yield one
    finally:
        one.end()
        shutil.rmtree(folder, ignore_errors=True)


HELLO, WELCOME, DATA, END_OF_INPUT, WINDOW, SIGNAL, EXIT, ERROR = range(1, 9)


class Client:
    """The client's end of the attach socket, spoken by hand."""

    def __init__(self, path, pty=False, fds=(), version=1):
        self.sock = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self.sock.settimeout(harness.PATIENCE)
        until(lambda: self.connect(path), "the attach socket is there")
        try:
            self.send(HELLO, struct.pack("IIII", version, 1 if pty else 0, 24, 80), fds)
        except BrokenPipeError:
            pass  # refused before it spoke; the reason can still be read

    def connect(self, path):
        try:
            self.sock.connect(str(path))
            return True
        except (FileNotFoundError, ConnectionRefusedError):
            return False

    def send(self, kind, body=b"", fds=()):
        socket.send_fds(self.sock, [struct.pack("I", kind), body] if body else
                        [struct.pack("I", kind)], list(fds))

    def receive(self):
        packet = self.sock.recv(65536)
        return (struct.unpack("I", packet[:4])[0], packet[4:]) if packet else (0, b"")

    def until_exit(self):
        """What the terminal showed, and how the job ended."""
        shown = b""
        while True:
            kind, body = self.receive()
            if kind == DATA:
                shown += body
            elif kind == EXIT:
                return shown.decode(), json.loads(body)
            elif kind != WELCOME:
                raise harness.Failed(f"packet {kind}: {body!r}")


def attached(attempt, *argv, pty=False, **more):
    path = attempt.folder / "sock"
    job = {"attached": True, "pty": pty, "output": None, **more.pop("job", {})}
    attempt.write(*argv, job=job, attach_socket=str(path), **more).start()
    return path
