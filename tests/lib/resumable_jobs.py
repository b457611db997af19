"""resumable_jobs.py - a server with A100s whose clocks can skip, and trainings that it can move."""

import re
import sys

import harness
from clocks import BothClocks
from harness import until

PROGRAM = harness.SOURCE / "tests/lib/resuming_program.py"
CONFIG = """
kill_wait: 2m
driver_timeout: 1d  # the clocks can skip during a driver call
cards:
  default: {pool: queue, mode: auto}
"""
SMALL = ("--gpu-mem", "8G", "--time", "1d")
HALF_HOUR = 1800


class Server:
    def __init__(self, box, gpus, config=CONFIG, skips_time=True, models=()):
        self.divvy, self.machine, self.folder = box.divvy, box.machine, box.folder
        box.machine.up(*(models or [f"a100-80gb:{gpus}"]))
        self.clocks = BothClocks(box) if skips_time else None
        self.divvy.configure(config)
        self.divvy.start()
        until(lambda: self.divvy.json("status")["cards_queue"] == gpus, "the GPUs are known")

    def training(self, name, *options, arguments=(), request=SMALL):
        job = self.divvy.submit(
            "--resumable",
            *request,
            *options,
            "-o",
            f"{name}.log",
            "--",
            sys.executable,
            "-S",
            PROGRAM,
            name,
            *arguments,
            cwd=self.folder,
        )
        self.await_run(job, name, 1)
        return job

    def other(self, *request):
        return self.divvy.submit(*(request or SMALL), "-o", "/dev/null", "--", "sleep", "1000")

    def log(self, name):
        path = self.folder / f"{name}.log"
        return path.read_text() if path.exists() else ""

    def await_run(self, job, name, number):
        until(lambda: self.log(name).count("begins at") == number, f"run {number} of {name} has begun")
        return self.divvy.wait_state(job, "running")

    def slice_of(self, job):
        """Such as ("gpu0", "7g.80gb")."""
        (address,) = self.divvy.show(job)["addresses"]
        return tuple(address.split("@")[0].split("/"))

    def skip(self, seconds):
        self.clocks.skip_boot_time(seconds)
        self.clocks.put_forward(self.clocks.skipped)
        self.cycle()

    def cycle(self):
        """A scheduling cycle has seen everything so far when this returns."""
        self.divvy.run("cancel", self.other("--hold"))

    def await_gpu_process(self):
        """The process of an earlier attempt stays listed until the next sample."""

        def is_seen():
            gpus = self.divvy.json("gpus")["cards"]
            return any(harness.lives(str(process["pid"])) for gpu in gpus for process in gpu["processes"] or ())

        until(is_seen, "divvyd has seen the training's process")

    def begin_slow_move(self, *options):
        """Gives a training that is saving for a move, and the job that waits for it."""
        job = self.training("a", *options)
        (self.folder / "a.slow").touch()
        light = self.other()
        until(lambda: "saving" in self.log("a"), "it saves")
        return job, light

    def finish_saving(self):
        (self.folder / "a.slow").unlink()


def assert_resumed(log, runs):
    begins = re.findall(r"begins at step (\d+) with port (\d+)", log)
    assert len(begins) == runs and len({port for _, port in begins}) == 1
    assert [step for step, _ in begins] == ["0", *re.findall(r"ends at step (\d+)", log)][:runs]


def begin_beside_idle_gpu(server):
    """Gives a training that shares gpu0 with a light job, while gpu1 has come free with MIG off."""
    light, whole = server.other(), server.other("--gpus", "1", "--time", "1d")
    server.divvy.wait_state(light, "running")
    server.divvy.wait_state(whole, "running")
    job = server.training("a")
    server.divvy.run("cancel", whole)
    server.divvy.wait(whole)
    server.await_gpu_process()
    return job
