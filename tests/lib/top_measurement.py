"""top_measurement.py - a long queue, and the bytes that `divvy top` exchanges."""
import contextlib
import fcntl
import os
import pathlib
import select
import socket
import struct
import subprocess
import termios
import threading
import time

import harness

BATCH = 250


def fill_queue(divvy: harness.Divvy, count: int) -> None:
    """Submits separate jobs for one whole GPU each, named job-0 and so on."""
    for first in range(0, count, BATCH):
        jobs = [{"name": f"job-{number}", "request": {"kind": "cards", "count": 1}, "argv": ["sleep", "600"],
                 "limit_us": 3600 * 10**6, "env": ["PATH=/usr/bin:/bin"], "cwd": "/", "output": "/dev/null"}
                for number in range(first, min(first + BATCH, count))]
        status, answer = divvy.ask("POST", "/v1/batch", {"jobs": jobs})
        assert status < 300, answer


class CountingProxy:
    """Forwards to divvyd from a root of its own, and records (request line, response bytes) of each connection."""

    def __init__(self, box: harness.Box) -> None:
        self.root, self.target = box.folder / "proxy", box.divvy.root / "run/divvy/divvyd.sock"
        self.exchanges: list[tuple[str, int]] = []
        (self.root / "run/divvy").mkdir(parents=True)
        self.listener = socket.socket(socket.AF_UNIX)
        self.listener.bind(str(self.root / "run/divvy/divvyd.sock"))
        self.listener.listen()
        threading.Thread(target=self.accept, daemon=True).start()

    def __enter__(self) -> "CountingProxy":
        return self

    def __exit__(self, *_: object) -> None:
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.forward, args=(self.listener.accept()[0],), daemon=True).start()

    def forward(self, client: socket.socket) -> None:
        with client, socket.socket(socket.AF_UNIX) as daemon, contextlib.suppress(OSError):
            request = client.recv(65536)
            daemon.connect(str(self.target))
            daemon.sendall(request)
            response = b"".join(iter(lambda: daemon.recv(65536), b""))
            self.exchanges.append((request.split(b"\r\n")[0].decode(), len(response)))
            client.sendall(response)


class Pty:
    """A program on a bare pseudo-terminal, so that its output can be timed and counted."""

    def __init__(self, command: "list[str | pathlib.Path]", env: dict[str, str], columns: int, lines: int) -> None:
        self.master, slave = os.openpty()
        fcntl.ioctl(slave, termios.TIOCSWINSZ, struct.pack("HHHH", lines, columns, 0, 0))
        self.started = time.perf_counter()
        self.process = subprocess.Popen(command, env={**env, "TERM": "xterm-256color"}, stdin=slave, stdout=slave,
                                        stderr=slave, start_new_session=True)
        os.close(slave)

    def __enter__(self) -> "Pty":
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()
        os.close(self.master)

    def read(self, seconds: float) -> bytes:
        """What arrives first within that time."""
        return os.read(self.master, 65536) if select.select([self.master], [], [], seconds)[0] else b""

    def read_until(self, *texts: bytes) -> bytes:
        output, end = b"", time.monotonic() + harness.PATIENCE
        while not all(text in output for text in texts):
            try:
                output += self.read(0.5)
            except OSError:
                end = 0  # it has exited
            if time.monotonic() > end:
                raise harness.Failed(f"not within {harness.PATIENCE:g} s: the output has {texts}\n{output[-2000:]!r}")
        return output
