"""Servers on which jobs can leave their GPUs, and jobs that check their GPU memory."""

import json
import pathlib

from clocks import BothClocks
from harness import until

DRIVER = "580.95.05"
GIB = 1 << 30
CONFIG = """kill_wait: 5s
gpus: {default: {pool: queue, mode: %s}}
"""
QOS = """qos:
  normal: {preempt: pause}
  urgent: {priority: 10, preempts: [normal]}
"""
# It saves on SIGTERM, and otherwise holds a pattern until the file NAME.go exists.
SCRIPT = """name=$1; shift
trap 'echo saved >>$name.events; exit 0' TERM
echo start >>$name.events
until [ -e $name.go ]; do sleep 0.05; done | divvy-probe --pattern --until-eof "$@" >$name.out &
echo $! >$name.pid
wait $!
"""


def set_free_ram(box, gib=512):
    """Of the simulated host. Otherwise a copy, which the simulator keeps small, would have to fit into the real one."""
    (box.machine.folder / "root/proc/meminfo").write_text(f"MemTotal: {512 << 20} kB\nMemAvailable: {gib << 20} kB\n")


def start(box, gpus="rtx4090", mode="whole", config="", driver=DRIVER, ram="512G"):
    box.machine.up("--driver", driver, gpus)
    set_free_ram(box)
    box.divvy.configure(CONFIG % mode + f"node: {{memory: {ram}}}\n" + config)
    divvy = box.divvy.start()
    if driver == DRIVER:
        until(lambda: all(p["result"] != "unproven" for p in proofs(divvy)), "a pause has been tried")
    return divvy


def movable_clock(box):
    """Returns a function that lets seconds pass, for divvyd and its supervisors."""
    clocks = BothClocks(box)

    def move(seconds):
        clocks.skip_boot_time(seconds)
        clocks.put_forward(clocks.skipped)

    return move


def proofs(divvy):
    return [gpu["pause"] for gpu in divvy.ask("GET", "/v1/health")[1]["cards"]]


def used_bytes(box, gpu=0):
    return sum(p["memory_bytes"] for p in box.machine.status()["cards"][gpu]["processes"])


class Job:
    """A job with a pattern in `mem` of GPU memory."""

    def __init__(self, box, name, *options, mem="6G", probe=(), time="1h", **more):
        self.box, self.divvy, self.name = box, box.divvy, name
        request = () if "--gpu-mem" in options or "--slice" in options else ("--gpus", 1)
        limit = ("--time", time) if time else ()
        command = ("sh", "-c", SCRIPT, "sh", name, "--mem", mem, *probe)
        self.id = self.divvy.submit("--name", name, *request, *limit, *options, "--", *command, **more)

    def read(self, suffix):
        file = self.box.folder / f"{self.name}.{suffix}"
        return file.read_text() if file.exists() else ""

    @property
    def events(self):
        return self.read("events").split()

    @property
    def shown(self):
        return self.divvy.show(self.id)

    @property
    def reason(self):
        return self.shown["reason"] or ""

    @property
    def output(self):
        return self.divvy.run("log", self.id).stdout

    @property
    def pid(self):
        """Of its probe."""
        return int(until(lambda: self.read("pid"), f"{self.name} has started its probe"))

    def status(self, field):
        return pathlib.Path(f"/proc/{self.pid}/status").read_text().split(f"{field}:")[1].split()[0]

    def is_stopped(self):
        return self.status("State") == "T"

    def resident_kib(self):
        return int(self.status("RssAnon"))

    def is_on_gpu(self):
        cards = self.box.machine.status()["cards"]
        return any(p["pid"] == self.pid and p["memory_bytes"] for card in cards for p in card["processes"])

    def file(self, name):
        """A file of its first attempt's job directory."""
        return json.loads((self.divvy.root / f"var/lib/divvy/jobs/{self.id}.1/{name}").read_text())

    def ready(self):
        until(lambda: "ready" in self.read("out"), f"{self.name} has its GPU memory")
        self.divvy.wait_state(self.id, "running")
        return self

    def says(self, words):
        until(lambda: words in self.reason, f"the reason of {self.name} has: {words}")
        return self

    def paused(self):
        self.divvy.run("pause", self.id)
        assert "has left gpu" in self.reason
        return self

    def continues(self):
        until(lambda: not self.shown.get("paused") and not self.is_stopped(), f"{self.name} runs")
        return self

    def completes(self, starts=1):
        """The probe fails if its pattern is damaged."""
        (self.box.folder / f"{self.name}.go").touch()
        ended = self.divvy.wait(self.id)
        assert (ended["state"], self.events.count("start")) == ("completed", starts), ended["reason"]
        return ended
