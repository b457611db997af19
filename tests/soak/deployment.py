"""A reference server with every feature on, a small state disk and a clock that can be stepped."""
import collections
import contextlib
import http.client
import itertools
import json
import pathlib
import shutil
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

import clocks
import harness
import host
import pausing
import services
from reference_server import Server

from . import processes
from .ledger import Ledger, Run
from .monitors import Exporter, Page

PATIENCE = 6 * harness.PATIENCE  # a job may wait for many others, and for several faults
# The settings of the long soak.
DEFAULT_SECONDS = 16
PER_GPU = {"--cpus": 8, "--mem": 64 << 10}  # the host's CPUs and MiB of RAM


class Profile(NamedTuple):
    users: dict[str, str]  # and their groups
    shared: tuple[int, ...]
    partitioned: tuple[int, ...]  # GPUs with 80 GB and MIG
    spare: int  # a GPU that is neither of these
    most_gpus: int  # of one model
    constant_faults: str  # in the simulator's words
    pauses: bool = False  # it has a newer driver than its preset, so jobs can leave their GPUs


PROFILES = {
    "hgx": Profile({"user1": "nlp-lab", "user2": "vision-lab", "user3": "speech-lab"}, (0, 1), (4, 5, 6, 7), 2, 8,
                   "nvswitch checkpoint-ms:5", pauses=True),
    "lab": Profile(dict.fromkeys(("user1", "user2", "user3"), "nlp-lab"), (2, 3), (0,), 1, 2, "slow-start:50"),
}
USAGE_ERROR = 2
OPERATOR = "operator1"
SETTINGS = """
sharing: {shim: on, borrow_grace: 1s}
services: {users: [user1, user2, user3]}
bookings: {per_user: 4}
health: {resets: on}
driver_timeout: 3s
event_hook: /etc/divvy/hook
pam: on
qos:
  pausable: {preempt: pause, user_limits: {compute: 1, memory: 1}}
  urgent: {priority: 1, preempts: [pausable]}
"""
HOOK = "#!/bin/sh\nwhile [ -e /run/slow-hook ]; do sleep 0.1; done\n"
# The simulator can only clear all faults of a GPU at once, so files record those that must stay.
APPLY_FAULTS = """monitor=$(test ! -e /run/dcgm-exporter || echo in-use)
for gpu in {gpus}; do divvy-sim fault $gpu none {constant} $monitor $(cat /run/fault.$gpu 2>/dev/null) || exit; done"""
MONITOR = """[ "$2" = dcgm-exporter ] || exit 3
case $1 in
start) touch /run/dcgm-exporter ;;
stop) rm -f /run/dcgm-exporter ;;
*) test -e /run/dcgm-exporter && exit || exit 3 ;;
esac
exec flock /run/faults.lock apply-faults >/dev/null"""
# A mock that serves a shell without the SSH protocol, in the environment of its caller.
SSHD = """[ "$1" = -V ] && exec echo OpenSSH_9.2
exec xargs -0a /proc/$PPID/environ sh -c 'exec env "$@" sh' sh"""


class Date(str):
    """A time on the server's clock, for a command line."""
    clock_version: int


class Aborted(Exception):
    """Another thread has failed."""


class Deployment:
    """Any thread may call its methods."""

    def __init__(self, box: harness.Box, name: str, long: bool = False) -> None:
        host.require("cgroup v2")
        self.box, self.name, self.profile, self.long = box, name, PROFILES[name], long
        self.cgroup = host.writable_mount("cgroup2") / box.folder.name  # the parent of all jobs
        self.root = box.divvy.root
        self.server = Server(box, name, sim_options=("--driver", pausing.DRIVER) if self.profile.pauses else ())
        if self.profile.pauses:
            pausing.set_free_ram(box)
        self.ledger = Ledger(box.folder / "soak")
        self.clock = clocks.WallClock(box)
        self.clock_offset = 0
        self._clock_version = 0  # changes before and after each step
        self.gpus = [card["uuid"] for card in self.server.cards()]
        models = {model["board"]: model for model in json.loads(box.machine.sim("models", "--json").stdout)}
        self.memory_bytes = [models[card["board"]]["memory_mib"] << 20 for card in self.cards()]
        self.failures: list[BaseException] = []
        self.effects: collections.Counter[str] = collections.Counter()
        self.facts: list[tuple[str, "int | None"]] = []
        self.moving = threading.Event()  # cleared at a settle point, where everyone keeps what they hold
        self.moving.set()
        self.jobs: dict[str, Any] = {}
        self.newest_job = 0
        self.maintenances = 0  # that have ended
        self.killed_supervisors: collections.Counter[int] = collections.Counter()  # by job ID
        self.ports = [services.free_port() for _ in range(6)]  # for endpoints
        self.monitors: "list[Exporter | Page]" = []
        self.desktop: set[int] = set()
        self.daemon: "subprocess.Popen | None" = None
        self.daemon_env: dict[str, str] = {}
        self.daemon_lock = threading.RLock()
        self._serial = itertools.count(1)
        self._began = time.monotonic()

    def __enter__(self) -> "Deployment":
        try:
            self._install()
            self._set_up()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        """After a failure, faults and work may be left. Jobs must end for their cgroups to go."""
        try:
            self.server.shell("rm -f /run/fault.* /var/lib/divvy/filler; apply-faults; "
                              "for name in $(ls /run/divvy/services); do divvy service remove $name; done", check=False)
            self.server.__exit__()
        except harness.Failed:
            if not self.failures:
                raise
        finally:
            for process in filter(None, (self.daemon, *(monitor.process for monitor in self.monitors))):
                process.kill()
                process.wait()

    def _install(self) -> None:
        programs = self.box.folder / "bin"  # users may be unable to enter the source and the build
        for file in (harness.SOURCE / "tests/soak/job.sh", services.SERVER, self.box.divvy.daemon_env["LD_PRELOAD"]):
            shutil.copy(file, programs)
        self.server.env.update(SOAK=str(self.ledger.folder), TZ="UTC", WALL_CLOCK=str(self.clock.file),
                               LD_PRELOAD=str(programs / "libwall_clock.so"))
        self.server.install("apply-faults", APPLY_FAULTS.format(
            gpus=" ".join(f"gpu{gpu}" for gpu in range(len(self.gpus))), constant=self.profile.constant_faults))
        self.server.install("sshd", SSHD)
        self.server.shell(f"test ! -e /usr/sbin/sshd || mount --bind {programs}/sshd /usr/sbin/sshd")
        self.server.shell("mount -t tmpfs -o size=96M,mode=755 none $DIVVY_ROOT/var/lib/divvy && "
                          "mount --bind $DIVVY_ROOT/var/lib/divvy /var/lib/divvy")

    def _set_up(self) -> None:
        server = self.server
        if self.name == "hgx":
            server.start_monitor()
            server.install("systemctl", MONITOR)
        else:
            self.desktop.add(server.start_program("Xorg", 3, "200M", kind="graphics"))
        server.first_day(self.profile.users, {f"gpu{gpu}": "shared" for gpu in self.profile.shared})
        server.add_users(OPERATOR)
        with open(self.root / "etc/divvy/divvy.yaml", "a") as file:
            file.write(f"{SETTINGS}cgroup_root: /{self.cgroup.name}\n")
            if self.profile.pauses and not self.long:
                file.write("node: {memory: 512G}\n")
        if self.long:
            self._add_long_settings()
        (self.root / "etc/pam.d").mkdir()
        shutil.copy(harness.SOURCE / "dist/pam/divvy", self.root / "etc/pam.d")
        (self.root / "etc/divvy/hook").write_text(HOOK)
        (self.root / "etc/divvy/hook").chmod(0o755)
        server.shell(f"groupadd -f divvy && usermod -aG divvy {OPERATOR} && divvyd --check")
        first = self.get("/v1/status")["pid"]
        server.shell(f"kill {first}")
        harness.until(lambda: not harness.lives(str(first)), "divvyd stops")
        self.start_daemon()
        server.shell("divvy status --wait 10m")
        if self.long and self.name == "lab":
            server.shell("divvy mode gpu2 auto")  # from now on, only sharing.gpus shares it
        self.monitors = [kind(self, services.free_port()) for kind in (Exporter, Page)]

    def _add_long_settings(self) -> None:
        file = self.root / "etc/divvy/divvy.yaml"
        cpus, mib = (amount * len(self.gpus) for amount in PER_GPU.values())
        file.write_text(file.read_text().replace("default_time: 1d", f"default_time: {DEFAULT_SECONDS}s")
                        .replace("sharing: {", "sharing: {gpus: without_mig, ") + f"node: {{cpus: {cpus}, memory: {mib}M}}\n")

    def start_daemon(self) -> None:
        """As a child of this process, which thereby learns how it ends."""
        with self.daemon_lock, open(self.box.divvy.log, "ab") as log:
            self.daemon = subprocess.Popen([*self.server.enter, "divvyd"], env={**self.server.env, **self.daemon_env},
                                           stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)

    def kill_daemon(self, meanwhile: Callable[[], object] = lambda: None) -> None:
        with self.daemon_lock:
            self.check_daemon()
            self.log(f"kill -9 divvyd {self.daemon.pid}")
            self.daemon.kill()
            self.daemon.wait()
            try:
                meanwhile()
            finally:
                self.start_daemon()

    def check_daemon(self) -> None:
        with self.daemon_lock:
            if self.daemon.poll() is not None:
                raise harness.Failed(f"divvyd exited by itself with status {self.daemon.returncode}")

    def log(self, text: str) -> None:
        with contextlib.suppress(FileNotFoundError), open(self.box.folder / "soak.log", "a") as file:
            file.write(f"{time.monotonic() - self._began:8.2f} {threading.current_thread().name}: {text}\n")

    def log_state(self) -> None:
        commands = [f"divvy {verb}" for verb in "status queue gpus health maintenance lease book service".split()]
        script = "".join(f"echo '$ {command}'; timeout 10 {command} 2>&1\n"
                         for command in (*commands, "divvy layout status", "divvy-sim status"))
        self.log(f"facts: {self.facts}\n{self.server.shell(script, check=False).stdout}")

    def unique(self, prefix: str) -> str:
        return f"{prefix}{next(self._serial)}"

    def step_clock(self, seconds: int) -> None:
        self.log(f"the clock steps by {seconds:+} s")
        self._clock_version += 1
        self.clock_offset += seconds
        self.clock.put_forward(self.clock_offset)
        self._clock_version += 1

    def date(self, seconds_ahead: float) -> Date:
        version = self._clock_version
        date = Date(time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(time.time() + self.clock_offset + seconds_ahead)))
        date.clock_version = version
        return date

    def processes(self, *kinds: str) -> list[processes.Process]:
        return processes.of_instance(self.root, *kinds)

    def state_path(self, name: str) -> pathlib.Path:
        """A file on the state disk, which is mounted only in the server's namespace."""
        return pathlib.Path(f"/proc/{self.server.init.pid}/root/var/lib/divvy", name)

    def cards(self) -> list[dict]:
        """The simulator's state."""
        return self.box.machine.status()["cards"]

    def on_gpus(self) -> list[Run]:
        """The ledger's holders at one instant, without those whose memory the simulator has moved to RAM."""
        holders = self.ledger.holders()
        if not self.profile.pauses:
            return holders
        present = {process["pid"] for card in self.cards() for process in card["processes"]}
        return [run for run in holders if run.alive() and run.probe in (0, *present)]

    @contextlib.contextmanager
    def fact(self, kind: str, gpu: "int | None" = None) -> Iterator[None]:
        """Declares a legitimate reason for a GPU, or for any, to be idle."""
        self.facts.append((kind, gpu))
        try:
            yield
        finally:
            self.facts.remove((kind, gpu))

    def wait(self, true: Callable[[], Any], what: "str | Callable[[], str]", every: float = 0.1) -> Any:
        """Like harness.until. It ends when any thread has failed, and a settle point does not count."""
        left, last = PATIENCE, time.monotonic()
        while not (value := true()):
            if self.failures:
                raise Aborted
            if left < 0:
                raise harness.Failed(f"not within {PATIENCE:g} s: {what() if callable(what) else what}")
            time.sleep(every)
            began, last = last, time.monotonic()
            if self.moving.is_set() or threading.current_thread() is threading.main_thread():
                left -= last - began
        return value

    def hope(self, true: Callable[[], Any], seconds: float = 15) -> Any:
        """Like `wait`, but gives up without failing: for a caller whose own allocation may be the obstacle."""
        give_up = time.monotonic() + seconds
        return self.wait(lambda: ((value := true()) or time.monotonic() > give_up) and [value], "it gives up", every=0.2)[0]

    def linger(self, seconds: float) -> None:
        """Keeps what the caller holds for this long, and throughout a settle point."""
        time.sleep(seconds)
        self.wait(self.moving.is_set, "the settle point ends")

    def get(self, path: str) -> dict:
        """The API's answer, once divvyd gives one; {} for something that does not exist."""
        def ask() -> "tuple[dict] | None":
            with contextlib.suppress(OSError, ValueError, http.client.HTTPException):
                status, answer = self.box.divvy.ask("GET", path)
                assert status != 400, answer
                return (answer,) if status == 200 else ({},) if status == 404 else None
            return None
        return self.wait(ask, f"divvyd answers GET {path}")[0]

    def spawn(self, user: str, *words: object, stdin: int = subprocess.DEVNULL, **env: str) -> subprocess.Popen:
        """Starts a program as a user who has just logged in."""
        login = ["setpriv", f"--reuid={user}", "--regid=users", "--init-groups"] if user else []
        home = self.box.folder / "home" / user
        return subprocess.Popen([*self.server.enter, *login, "env", "-C", home, *map(str, words)], text=True,
                                env={**self.server.env, "HOME": str(home), **env}, stdin=stdin,
                                stdout=subprocess.PIPE, stderr=subprocess.PIPE)

    def run(self, user: str, *words: object) -> "subprocess.CompletedProcess[str]":
        """Runs `divvy WORDS...`. It must not crash, and only a step of the clock excuses a usage error."""
        process = self.spawn(user, "divvy", *words)
        try:
            output, errors = process.communicate(timeout=PATIENCE)
        finally:
            process.kill()
        line = f"{user}$ divvy {' '.join(map(str, words))}: {process.returncode} {errors.strip()[:400]}"
        self.log(line)
        outdated = any(isinstance(word, Date) and word.clock_version != self._clock_version for word in words)
        if process.returncode < 0 or (process.returncode == USAGE_ERROR and not outdated):
            raise harness.Failed(line)
        return subprocess.CompletedProcess(words, process.returncode, output, errors)

    def json(self, user: str, verb: str, *words: object) -> "dict | None":
        """The command's answer, or None if it was not acknowledged."""
        done = self.run(user, verb, "--json", *words)
        return json.loads(done.stdout) if done.returncode == 0 else None

    def insist(self, user: str, *words: object, unless: Callable[[], object] = lambda: False) -> None:
        """Repeats a command until it succeeds or is no longer needed."""
        tries = []

        def succeeds() -> object:
            tries[:] = [self.run(user, *words)]
            return tries[0].returncode == 0 or unless()
        self.wait(succeeds, lambda: f"divvy {' '.join(map(str, words))} succeeds: {tries[0].stderr}", every=0.3)
