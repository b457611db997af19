"""With soft_defaults, a default limit or a low guess ends no work while nobody else needs the resource."""
import contextlib
import json
import pathlib
import re
import subprocess
import sys

import pytest

from clocks import Clock
from growing_jobs import GIB, PROBE, SharedGpu
from harness import PROGRAMS, run, until
from host import require
from queries import look

SOFT = "soft_defaults: on\n"
HOUR_US = 3600 * 10 ** 6
BUSY = ("--", PROBE, "--load", "50", "--kernel-us", "50000", "--seconds", "600")


class Server:
    """Only divvyd's clock moves, so no job reaches its limit."""

    def __init__(self, box, gpus, config=""):
        box.machine.up(gpus)
        box.divvy.configure(SOFT + config + "default_time: 1d\ndriver_timeout: 30d\ngpus: {default: {pool: queue}}\n")
        self.folder, self.clock = box.folder, Clock(box)
        self.divvy = box.divvy.start()

    def start(self, *options):
        job = self.divvy.submit("--output", "%j.out", *options)
        self.divvy.wait_state(job, "running")
        return job

    def go_to(self, hours):
        self.clock.move(round(hours * 3600) - self.clock.moved)
        look(self.divvy)

    def hours(self, job):
        return self.divvy.show(job)["limit_us"] / HOUR_US

    def await_text(self, name, text):
        file = self.folder / name
        until(lambda: look(self.divvy) and file.exists() and text in file.read_text(), f"{name} has '{text}'")
        return file.read_text()


def test_a_job_on_the_spare_gpu_can_be_extended_to_a_day_from_now(box):
    server = Server(box, "rtx4090:2", "long_jobs: {over: 1d, spare_gpus: 1}\n")
    server.start("--gpus", "1", "--time", "3d", "--", "sleep", "600")
    job = server.start("--gpus", "1", "--", "sleep", "600")
    server.go_to(10)
    note = server.divvy.run("change", job, "--time", "33h").stderr
    assert "no longer extended automatically" in note and "although" not in note
    assert server.divvy.run("change", job, "--time", "34h").stderr == ""
    assert "soft_time" not in server.divvy.show(job)
    server.divvy.kill()
    server.divvy.start()
    assert "is extended although" in server.divvy.run("change", job, "--time", "35h").stderr


@pytest.mark.unsanitized  # there the supervisor is not static, so its clock would move too
def test_a_default_limit_is_extended_in_steps_and_warnings_count_from_the_real_end(box):
    server = Server(box, "rtx4090:2", "max_time: 34h\n")
    divvy = server.divvy
    job = server.start("--gpus", "1", "--signal", "USR1@2h", "--on-time-warning", 'echo "$DIVVY_REASON" >>warnings', *BUSY)
    chosen = server.start("--gpus", "1", "--time", "1d", *BUSY)
    own = divvy.submit("--gpus", "2", "--", "true")
    server.go_to(20.5)
    assert server.hours(job) == 24
    server.go_to(21)
    server.await_text(f"{job}.out", "divvy: the default time limit was extended to 1d")
    server.go_to(23.5)
    assert (server.hours(job), server.hours(chosen)) == (30, 24)
    divvy.kill()
    divvy.start()
    server.go_to(27.5)
    assert server.await_text("warnings", "80% of its time limit of 1d10h").count("has used") == 1
    assert server.hours(job) == 34
    server.go_to(33)
    server.await_text(f"{job}.out", "stays at 1d10h: a job may run at most 1d10h here")

    divvy.run("cancel", own)
    assert divvy.ask("POST", f"/v1/jobs/{job}/requeue", {"hold": True})[0] == 200
    assert divvy.wait_state(job, "pending")["limit_us"] == 24 * HOUR_US
    assert divvy.show(divvy.submit("--again", job))["soft_time"]
    divvy.run("change", job, "--name", "renamed")
    assert divvy.show(job)["soft_time"]
    divvy.run("change", job, "--time", "1d")
    assert "soft_time" not in divvy.show(job)


@pytest.mark.slow
def test_an_idle_job_is_not_extended_but_one_of_unknown_load_is(box):
    server = Server(box, "a100-80gb", "idle: {after: 30m, then: warn}\n")
    idle = server.start("--slice", "1g.10gb", "--", "sleep", "600")
    unknown = server.start("--slice", "1g.10gb", "--", PROBE, "--mem", "1G", "--seconds", "600")
    until(lambda: box.machine.status()["cards"][0]["processes"], "the probe has opened its slice")
    for step in range(115):  # a gap of 30 seconds between readings would restart the idle time
        server.go_to(22.4 + step / 180)
    server.await_text(f"{idle}.out", "stays at 1d: it is not using its GPU")
    assert (server.hours(idle), server.hours(unknown)) == (24, 30)


@pytest.mark.parametrize("config, later, hours", [
    ("", "", 24), (SOFT, "", 100), (SOFT + "max_time: 3d\n", "", 72),
    (SOFT, "alice,90000,60,1\n", 100), (SOFT, "bob,90000,60,1\n", 30)])
def test_replay_extends_default_limits(tmp_path, config, later, hours):
    (tmp_path / "policy.yaml").write_text(config + "default_time: 1d\n")
    (tmp_path / "jobs.csv").write_text("user,submitted,run,gpus\nalice,0,360000,1\n" + later)
    [result] = json.loads(run(PROGRAMS / "divvy", "replay", "jobs.csv", "--node", "rtx4090", "-p", "policy.yaml",
                              "--json", cwd=tmp_path).stdout)["policies"]
    assert result["cut_short"] == (hours < 100)
    assert (result["wait_max_s"] + 90000 if later else result["completion_s"]) == hours * 3600


def test_no_extension_is_promised_after_a_reload_turns_it_off(box):
    server = Server(box, "rtx4090")
    job = server.start("--gpus", "1", "--", "sleep", "600")
    assert box.divvy.show(job)["soft_time"]
    box.divvy.configure("driver_timeout: 30d\ngpus: {default: {pool: queue}}\n")
    box.divvy.run("reload")
    assert "soft_time" not in box.divvy.show(job)


def await_end(gpu, job):
    until(lambda: gpu.advance(2) or job.show()["state"] == "oom", "it is killed")


def test_a_share_grows_into_free_memory_but_not_into_a_neighbors(box):
    gpu = SharedGpu(box, "polling", config=SOFT)
    job = gpu.start("--gpu-mem", "8G")
    job.allocate("9G")
    until(lambda: gpu.advance(1) or "now has and is charged for 10G" in job.read("out"), "the share grows")
    gpu.restart()
    assert job.show()["addresses"] == ["gpu0/shared.10gb"]
    later = gpu.submit("--gpu-mem", "14G")
    assert later.show()["state"] == "pending"
    gpu.divvy.run("change", later.id, "--gpu-mem", "12G")
    later.reach("running")
    job.allocate("3G")
    await_end(gpu, job)
    assert "with a limit of 10.0 GiB); request more with --gpu-mem" in job.read("out")
    assert later.show()["state"] == "running"


def await_driver_limit(gpu, job, gib):
    until(lambda: gpu.advance(1) or job.driver_limit() == gib * GIB, f"the driver allows {gib} GiB")


def test_a_share_grows_under_the_drivers_limit_and_its_neighbor_keeps_its_memory(box):
    gpu = SharedGpu(box, "driver", config=SOFT)
    job = gpu.start("--gpu-mem", "8G")
    job.allocate("9G")
    await_driver_limit(gpu, job, 12.5)
    gpu.restart()
    assert job.show()["addresses"] == ["gpu0/shared.10gb"]
    await_driver_limit(gpu, job, 12.5)
    neighbor = gpu.start("--gpu-mem", "13G")
    assert job.try_allocate("2G") is None
    neighbor.allocate("12G")


@pytest.mark.slow
def test_the_driver_allows_no_margin_that_a_share_could_not_keep(box):
    gpu = SharedGpu(box, "driver", config=SOFT + "user_limits: {memory: 0.36}\n")
    assert gpu.start("--gpu-mem", "8G").try_allocate("9G") is None


@pytest.mark.slow
def test_verify_does_not_take_the_margin_for_a_broken_limit(box):
    report = " ".join(SharedGpu(box, "driver", config=SOFT).divvy.run("verify", check=False).stdout.split())
    assert "a share of gpu0" in report and "does not hold" not in report


def test_a_share_grows_while_a_job_waits_only_for_its_turn(box):
    gpu = SharedGpu(box, "polling", config=SOFT + "dominant_charge: on\n")
    job, _, _ = (gpu.start("--gpu-mem", "2G") for _ in range(3))
    assert gpu.submit("--gpu-mem", "2G").show()["state"] == "pending"
    job.allocate("3G")
    until(lambda: gpu.advance(1) or job.show()["request"]["mem_bytes"] == 4 * GIB, "the share grows")


@pytest.mark.slow
@pytest.mark.parametrize("obstacle", ["reservation", "limit", "maximum", "unmanaged"])
def test_a_share_does_not_grow_past(box, obstacle):
    gpu = SharedGpu(box, "polling", config=SOFT + ("user_limits: {memory: 0.3}\n" if obstacle == "limit" else ""))
    job = gpu.start("--gpu-mem", "4G", "--time", "9h", *(["--gpu-mem-max", "5G"] if obstacle == "maximum" else []))
    if obstacle in ("reservation", "unmanaged"):
        gpu.start("--gpu-mem", "8G", "--time", "1h")
    if obstacle == "reservation":
        gpu.submit("--gpu-mem", "16G", "--time", "1h")
    with contextlib.ExitStack() as stack:
        if obstacle == "unmanaged":
            other = stack.enter_context(subprocess.Popen([PROBE, "-q", "--mem", "8G", "--seconds", "600"], env=box.divvy.env))
            stack.callback(other.kill)
            until(lambda: gpu.held().get(other.pid, 0) >= 8 * GIB, "the unmanaged process has its memory")
        job.allocate("9G")
        await_end(gpu, job)


@pytest.mark.slow
def test_a_default_ram_limit_applies_only_while_the_host_is_short(box):
    require("memory controller")
    gpu = SharedGpu(box, "polling", config=SOFT + "node: {memory: 8G}\n")
    meminfo, pid = box.machine.folder / "root/proc/meminfo", box.folder / "pid"

    def set_used(gib):
        meminfo.with_suffix(".new").write_text(f"MemTotal: {9 << 20} kB\nMemAvailable: {(9 - gib) << 20} kB\n")
        meminfo.with_suffix(".new").replace(meminfo)

    set_used(2)
    neighbor = gpu.start("--gpu-mem", "1G")
    assert "soft_mem" not in gpu.start("--gpu-mem", "1G", "--mem", "7G").show()  # so no reservation can grow
    job = gpu.divvy.submit("--gpu-mem", "1G", "--output", pid, "--", sys.executable, "-uc",
                           "import os, time; data = b'x' * (1100 << 20); print(os.getpid()); time.sleep(600)")
    score = pathlib.Path("/proc", until(lambda: pid.exists() and re.search(r"^\d+$", pid.read_text(), re.M), "it has the RAM")[0],
                         "oom_score_adj")
    until(lambda: score.read_text() == "1000\n", "the OOM killer would take it first")
    assert "1.0 GiB of memory (more while the host has room)" in gpu.divvy.run("show", job).stdout
    assert gpu.divvy.show(job)["state"] == "running"
    set_used(9)
    assert gpu.divvy.wait(job)["state"] == "oom"
    assert neighbor.show()["state"] == "running"
