"""The server keeps working while a maintenance waits for jobs, and beside the maintenance of one GPU."""
import pytest

from clocks import Clock
from harness import on_terminal, until
from layouts import apply, opener, places
from queries import look
from services import Services


def start(box, gpus, settings=""):
    """With the configuration that `divvy setup` writes."""
    box.machine.up(gpus)
    box.divvy.configure(box.divvy.run("setup", "--print-config").stdout + settings)
    divvy = box.divvy.start()
    divvy.run("pool", "all", "queue")
    return divvy


class Held:
    """A job that runs until it is let go."""

    def __init__(self, box, name, *options):
        self.divvy, self.go = box.divvy, box.folder / f"{name}.go"
        self.id = box.divvy.submit(*options, "-o", "/dev/null", "--", "sh", "-c",
                                   f"until [ -e '{self.go}' ]; do sleep 0.05; done")

    def runs(self):
        self.divvy.wait_state(self.id, "running")
        return self

    def completes(self):
        self.go.touch()
        assert self.divvy.wait(self.id)["state"] == "completed"


def quick(divvy, *options):
    return divvy.submit(*options, "-o", "/dev/null", "--", "true")


def status(divvy):
    return divvy.json("maintenance", "status")


def stays_pending(divvy, job):
    """A later job without a GPU has run, so the scheduler has considered this one."""
    assert divvy.wait(quick(divvy, "--time", "1m", "--cpus", "1"))["state"] == "completed"
    return divvy.show(job)["state"] == "pending"


@pytest.mark.smoke
def test_a_service_and_short_jobs_work_until_the_long_job_has_ended(box):
    divvy = start(box, "a100-80gb:4")
    chat = Services(divvy).apply(replicas=2, slice="2g.20gb")
    chat.wait_ready(2)
    training = Held(box, "training", "--gpus", "1", "--time", "3d").runs()
    said = divvy.run("maintenance", "begin", "--no-wait").stdout
    assert "at the latest" in said
    ends_us = divvy.show(training.id)["start_wall_us"] + 3 * 86400e6
    assert -1e6 < status(divvy)["drained_by_wall_us"] - ends_us < 61e6
    assert "maintenance once its jobs have ended" in on_terminal([divvy.client, "gpus"], divvy.env, columns=100)

    too_long = quick(divvy, "--gpus", "1", "--time", "2h")
    unlimited = quick(divvy, "--gpus", "1")
    short = Held(box, "short", "--gpus", "1", "--time", "1h").runs()
    assert "maintenance" in divvy.run("why", too_long).stdout
    divvy.kill()
    divvy.start()
    assert divvy.wait(quick(divvy, "--slice", "1g.10gb", "--time", "10m"))["state"] == "completed"

    training.completes()
    late = quick(divvy, "--gpus", "1", "--time", "1m")
    assert stays_pending(divvy, late)
    assert len(chat.replicas("ready")) == 2 and chat.get().status == 200
    short.completes()
    until(lambda: status(divvy)["phase"] == "away", "the driver is released")
    box.machine.sim("reload")
    assert [divvy.show(job)["state"] for job in (too_long, unlimited, late)] == ["pending"] * 3

    divvy.run("maintenance", "end")
    chat.wait_ready(2)
    assert [divvy.wait(job)["state"] for job in (too_long, unlimited, late)] == ["completed"] * 3


@pytest.mark.slow
def test_a_service_answers_until_the_work_outside_the_queue_has_ended(box):
    clock = Clock(box)
    divvy = start(box, "rtx4090:3")
    divvy.run("pool", "gpu2", "off")
    chat = Services(divvy).apply(gpus=1)
    chat.wait_ready(1)
    training = box.machine.program("train", "--mem", "15G", gpu=2)
    look(divvy)
    job = Held(box, "job", "--gpus", "1", "--time", "1h").runs()
    said = divvy.run("maintenance", "begin", "--no-wait").stdout
    assert "at the latest" not in said and f"pid {training.pid} " in said
    job.completes()
    assert divvy.wait(quick(divvy, "--gpus", "1", "--time", "10m"))["state"] == "completed"
    training.kill()
    training.wait()
    look(divvy)
    assert f"gpu2: pid {training.pid} train (just ended), not a Divvy job" in status(divvy)["holders"]
    assert chat.replicas("ready") and chat.get().status == 200
    clock.move(20)
    until(lambda: status(divvy)["phase"] == "away", "the driver is released")


@pytest.mark.slow
def test_maintenance_does_not_wait_for_a_service_that_it_stops_itself(box):
    divvy = start(box, "rtx4090", "maintenance: {services: [ollama], command: /usr/bin/true}\n")
    box.machine.program("ollama", "--mem", "15G")
    look(divvy)
    divvy.run("maintenance", "begin", "--no-wait")
    until(lambda: status(divvy)["services_stopped"] == 1, "the service is stopped")


def test_jobs_that_must_wait_for_the_maintenance_keep_no_gpu_from_a_short_one(box):
    divvy = start(box, "rtx4090:2")
    Held(box, "long", "--gpus", "1", "--time", "3d").runs()
    first = Held(box, "first", "--gpus", "1", "--time", "2h").runs()
    quick(divvy, "--gpus", "2", "--time", "5h")
    quick(divvy, "--gpus", "1", "--time", "5h")
    divvy.run("maintenance", "begin", "--no-wait")
    short = quick(divvy, "--gpus", "1", "--time", "10m")
    first.completes()
    assert divvy.wait(short)["state"] == "completed"


def test_no_job_starts_that_would_outlast_the_announced_time(box):
    divvy = start(box, "rtx4090:2")
    Held(box, "first", "--gpus", "1", "--time", "20m").runs()
    divvy.run("maintenance", "begin", "--no-wait")
    announced = status(divvy)["drained_by_wall_us"]
    assert stays_pending(divvy, quick(divvy, "--gpus", "1", "--time", "30m"))
    Held(box, "second", "--gpus", "1", "--time", "10m").runs()
    assert abs(status(divvy)["drained_by_wall_us"] - announced) <= 60e6


@pytest.mark.slow
@pytest.mark.parametrize("restart", [False, True], ids=["running", "restarted"])
def test_the_other_gpus_work_during_the_maintenance_of_one(box, restart):
    divvy = start(box, "a100-80gb:3")
    apply(box, "cards:\n- {card: gpu0, mode: slices, slices: [2g.20gb@0, 3g.40gb@4]}\n")
    before = [place for place in places(box) if place.startswith("gpu0")]
    training = Held(box, "training", "--gpus", "1", "--time", "1h").runs()
    divvy.run("maintenance", "begin", "gpu0")
    if restart:
        divvy.kill()
        divvy.start()
    for request in (["--gpus", "1"], ["--slice", "2g.20gb"]):
        job = divvy.wait(quick(divvy, *request, "--time", "10m"))
        assert job["state"] == "completed" and job["place"][0]["gpu"] != 0
    assert divvy.json("gpus")["cards"][0]["health"] == "ok"
    until(lambda: box.machine.sim("fault", "gpu0", "driver:vfio-pci", check=False).returncode == 0, "nobody has it open")
    box.machine.sim("fault", "gpu0", "driver:nvidia")
    box.machine.sim("reset", "gpu0")
    divvy.run("maintenance", "end")
    assert [place for place in places(box) if place.startswith("gpu0")] == before
    assert not any(gpu["quarantine"] or gpu["reserved"] for gpu in divvy.json("gpus")["cards"])
    assert divvy.ask("GET", "/v1/layout")[1]["gone"] == [], "no other program removed a slice"
    training.completes()


@pytest.mark.slow
@pytest.mark.parametrize("named", [[], ["gpu0"]], ids=["all", "one"])
def test_jobs_are_queued_after_a_restart_during_maintenance(box, named):
    divvy = start(box, "a100-80gb:2")
    divvy.run("maintenance", "begin", *named)
    divvy.kill()
    divvy.launch()
    until(lambda: divvy.run("maintenance", "status", check=False).returncode == 0, "divvyd answers")
    requests = (["--gpus", "2"], ["--gpus", "1", "--time", "3d"], ["--slice", "2g.20gb"], ["--gpu-mem", "8G"],
                ["--gpu-mem", "auto"])
    jobs = [quick(divvy, *request) for request in requests]
    assert "maintenance" in divvy.run("why", jobs[0]).stdout
    divvy.run("maintenance", "end")
    assert [divvy.wait(job)["state"] for job in jobs] == ["completed"] * len(jobs)


@pytest.mark.slow
def test_the_end_names_a_plan_that_still_closes_the_gpu(box):
    divvy = start(box, "rtx4090:2")
    divvy.run("maintenance", "plan", "now", "now+2h", "gpu0")
    divvy.run("maintenance", "begin", "gpu0")
    assert "Plan 1 keeps jobs off gpu0" in divvy.run("maintenance", "end").stdout
    divvy.run("maintenance", "cancel", "1")
    assert divvy.wait(quick(divvy, "--gpus", "2", "--time", "1m"))["state"] == "completed"


@pytest.mark.slow
def test_services_and_jobs_follow_a_profile_that_the_new_driver_renames(box):
    divvy = start(box, "h100-94gb-nvl:2")
    divvy.run("maintenance", "begin")
    box.machine.sim("install", "570.148.08", "1g.12gb=1g.11gb")
    box.machine.sim("reload")
    divvy.run("maintenance", "end")
    chat = Services(divvy).apply(slice="1g.11gb")
    chat.wait_ready(1)
    divvy.run("maintenance", "begin")
    pending = quick(divvy, "--slice", "1g.11gb")
    box.machine.sim("install", "580.65.06")
    box.machine.sim("reload")
    divvy.run("maintenance", "end")
    chat.wait_ready(1)
    assert divvy.wait(pending)["state"] == "completed"
    assert divvy.wait(quick(divvy, "--slice", "1g.11gb"))["place"][0]["profile"] == "1g.12gb"


def test_a_smaller_profile_of_another_model_is_no_rename(box):
    refused = start(box, "a100-80gb").run("submit", "--slice", "1g.11gb", "--", "true", check=False)
    assert refused.returncode != 0 and "1g.10gb" in refused.stderr


def test_a_job_without_a_time_delays_the_announced_time_only_until_its_overtime(box):
    divvy = start(box, "rtx4090:2")
    job = Held(box, "first", "--gpus", "1").runs()
    announced = divvy.json("maintenance", "begin", "--no-wait")["drained_by_wall_us"]
    assert abs(announced - divvy.show(job.id)["start_wall_us"] - 86400e6) < 120e6


@pytest.mark.smoke
def test_bookings_and_the_maintenance_name_each_other(box):
    divvy = start(box, "rtx4090:2")
    Held(box, "first", "--gpus", "1", "--time", "20h").runs()
    book = ("book", "--gpus", "1", "--time", "2h", "--from")
    divvy.run(*book, "now+5h")
    divvy.run(*book, "now+120h")
    said = divvy.run("maintenance", "begin", "--no-wait").stdout
    assert "booking 1 for" in said and "booking 2" not in said
    assert "drained for maintenance" in divvy.run(*book, "now+9h", check=False).stderr


@pytest.mark.slow
def test_fabric_manager_stops_only_for_a_maintenance_of_all_gpus(box):
    calls, systemctl = box.folder / "calls", box.folder / "systemctl"
    systemctl.write_text(f"#!/bin/sh\necho $1 $2 >> '{calls}'\n")
    systemctl.chmod(0o755)
    divvy = start(box, "a100-80gb:2", f"maintenance: {{services: [dcgm, nvidia-fabricmanager], command: '{systemctl}'}}\n")
    box.machine.programs.append(opener(box, "nv-fabricmanager", "nvidia0"))
    box.machine.programs.append(opener(box, "nv-fabricmanager", "nvidia1"))
    divvy.run("maintenance", "begin", "gpu0")
    divvy.run("maintenance", "end")
    assert calls.read_text() == "stop dcgm\nstart dcgm\n"
    divvy.run("maintenance", "begin", "--no-wait")
    until(lambda: "nv-fabricmanage" in str(status(divvy)["holders"]), "the driver's release waits for it")
    assert calls.read_text().endswith("stop nvidia-fabricmanager\n")


@pytest.mark.slow
def test_a_gpu_that_was_removed_on_purpose_spoils_no_later_maintenance(box):
    divvy = start(box, "rtx4090:3")
    divvy.run("maintenance", "begin", "gpu2")
    divvy.stop()
    box.machine.sim("down", "--force")
    box.machine.up("rtx4090:2")
    divvy.start()
    assert "gpu2 stays out" in divvy.run("maintenance", "end", check=False).stdout
    divvy.run("pool", "gpu2", "off")
    divvy.run("maintenance", "begin")
    assert "gpu0 and gpu1 are back" in divvy.run("maintenance", "end").stdout
