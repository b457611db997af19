"""A job whose process outlasts SIGKILL holds only its own allocation, and only until that process ends."""

import os
import signal

import pytest

import clocks
import harness
import services
from harness import until
from prometheus_text import scrape, value
from stuck import unkillable

pytestmark = pytest.mark.root
HOUR = 3600


class Server:
    def __init__(self, box, gpus, config=""):
        self.box, self.divvy = box, box.divvy
        box.machine.up(gpus)
        self.clock = clocks.Clock(box)
        self.events = box.folder / "events"
        hook = box.folder / "hook"
        hook.write_text(f'#!/bin/sh\necho "$DIVVY_EVENT $DIVVY_JOB_ID $DIVVY_SLICES" >>{self.events}\n')
        hook.chmod(0o755)
        self.events.touch()
        self.divvy.configure(
            f"kill_wait: 1s\nevent_hook: {hook}\ncards: {{default: {{pool: queue, mode: auto}}}}\n{config}"
        )
        self.divvy.start()

    def start(self, *options, script="exec sleep 1000"):
        """Returns the job, and the PID that it writes to $0: its own, unless the script writes one."""
        file = self.box.folder / f"pid{len(list(self.box.folder.glob('pid*')))}"
        script = script if "$0" in script else f"echo $$ >$0; {script}"
        job = self.divvy.submit(*options, "--output", self.box.folder / "log", "--", "sh", "-c", script, file)
        return job, int(until(lambda: file.exists() and file.read_text(), "the job has started"))

    def until_stuck(self):
        """Supervisors keep the true time, so a single step ages whatever they report."""
        self.clock.move(61)
        until(
            lambda: "cannot be killed" in self.divvy.run("status", check=False).stdout, "status reports it", every=0.2
        )

    def alerts(self):
        return [line for line in self.events.read_text().splitlines() if line.startswith("stuck")]

    def completes(self, *options):
        return self.divvy.wait(self.divvy.submit(*options, "--", "true"))["state"] == "completed"


@pytest.mark.slow
def test_it_is_explained_and_its_gpu_returns_with_it(box):
    server = Server(box, "rtx4090")
    divvy = server.divvy
    job, pid = server.start("--gpus", "1")
    waiting = divvy.submit("--gpus", "1", "--", "true")
    with unkillable(pid):
        divvy.run("cancel", job)
        server.until_stuck()
        assert until(server.alerts, "the administrator is alerted") == [f"stuck {job} gpu0"]
        divvy.stop()
        divvy.start()
        assert [divvy.show(one)["state"] for one in (job, waiting)] == ["ending", "pending"]
        for command in ("status",), ("why", job), ("why", waiting), ("health",):
            assert f"process {pid} " in divvy.run(*command, check=False).stdout, command
        assert not divvy.json("health")["cards"][0]["takes_jobs"]
        assert f"job {job} is still ending" in " ".join(divvy.run("doctor", check=False).stdout.split())
        assert value(scrape(divvy), "divvy_jobs_stuck") == 1
    assert divvy.wait(job)["state"] == "cancelled"
    assert divvy.wait(waiting)["state"] == "completed"
    assert divvy.json("health")["cards"][0]["state"] == "ok"
    assert len(server.alerts()) == 1
    assert value(scrape(divvy), "divvy_jobs_stuck") == 0


@pytest.mark.slow
def test_a_finished_job_keeps_its_result_and_only_its_slice(box):
    server = Server(box, "a100-80gb")
    go = box.folder / "go"
    job, pid = server.start(
        "--slice", "1g.10gb", script=f"sleep 1000 & echo $! >$0; until [ -e {go} ]; do sleep 0.05; done"
    )
    with unkillable(pid):
        go.touch()
        server.until_stuck()
        assert server.divvy.show(job)["state"] == "ending"
        assert server.completes("--slice", "2g.20gb")
    assert server.divvy.wait(job)["state"] == "completed"


def used_seconds(divvy):
    """As fair-share has it."""
    return max(row["used_card_us"] for row in divvy.json("shares")["shares"]) / 1e6


@pytest.mark.slow
def test_it_is_not_charged_and_can_run_again(box):
    server = Server(box, "rtx4090")
    divvy = server.divvy
    job, pid = server.start("--gpus", "1")
    with unkillable(pid):
        divvy.run("requeue", job)
        server.until_stuck()
        before = used_seconds(divvy)
        server.clock.move(2 * HOUR)
        divvy.stop()
        divvy.start()
        assert used_seconds(divvy) == pytest.approx(before, rel=0.05) and before >= 60
    until(lambda: divvy.show(job)["attempt"] == 2 and divvy.show(job)["state"] == "running", "it runs again")
    assert before * 0.95 <= used_seconds(divvy) < HOUR


@pytest.mark.slow
def test_a_reservation_does_not_keep_other_gpus_idle_for_it(box):
    server = Server(box, "rtx4090:2")
    divvy = server.divvy
    job, pid = server.start("--gpus", "1", "--time", "3h")
    wide = divvy.submit("--gpus", "2", "--time", "1h", "--", "true")
    with unkillable(pid):
        divvy.run("cancel", job)
        server.until_stuck()
        assert server.completes("--gpus", "1", "--time", "5h")
    assert divvy.wait(job)["state"] == "cancelled"
    assert divvy.wait(wide)["state"] == "completed"


@pytest.mark.slow
def test_its_ram_is_neither_given_nor_promised_to_another_job(box):
    server = Server(box, "rtx4090:2", "node: {memory: 4G}\n")
    divvy = server.divvy
    job, pid = server.start("--gpus", "1", "--mem", "2G", "--time", "3h")
    large = divvy.submit("--gpus", "1", "--mem", "3G", "--time", "1h", "--", "true")
    with unkillable(pid):
        divvy.run("cancel", job)
        server.until_stuck()
        assert server.completes("--gpus", "1", "--mem", "2G", "--time", "5h")
        divvy.stop()
        divvy.start()
        assert server.completes("--gpus", "1", "--time", "5h")
        assert divvy.show(large)["state"] == "pending"
        assert "2.0 GiB of 4.0 GiB" in " ".join(divvy.run("why", large).stdout.split())
    assert divvy.wait(large)["state"] == "completed"


@pytest.mark.slow
def test_its_booking_moves_to_another_gpu(box):
    server = Server(box, "rtx4090:2")
    server.divvy.run("book", "--gpus", "1", "--time", "5h")
    job, pid = server.start("--gpus", "1", "--time", "1h")
    with unkillable(pid):
        server.divvy.run("cancel", job)
        server.until_stuck()
        until(lambda: "booking 1 moves to" in server.divvy.said(), "the booking moves")


@pytest.mark.slow
def test_it_also_ends_after_the_death_of_its_supervisor(box):
    server = Server(box, "rtx4090")
    job, pid = server.start("--gpus", "1")
    server.divvy.wait_state(job, "running")
    with unkillable(pid):
        os.kill(int(harness.run("ps", "-o", "ppid=", "-p", pid).stdout), signal.SIGKILL)
        until(lambda: list(box.divvy.root.glob("var/lib/divvy/jobs/*/stuck")), "divvyd has sent SIGKILL")
        server.until_stuck()
    assert server.completes("--gpus", "1")
    assert server.divvy.show(job)["state"] == "lost"


@pytest.mark.slow
def test_its_service_replaces_it(box):
    server = Server(box, "rtx4090:2")
    journal = box.folder / "journal"
    journal.touch()
    server.divvy.run(
        "service",
        "start",
        "chat",
        "--gpus",
        "1",
        "--listen",
        services.free_port(),
        "--ready",
        "/health",
        "--ready-every",
        "1s",
        "--",
        harness.SOURCE / "tests/soak/outcomes/program.py",
        journal,
        "chat",
        "serve={socket}",
        cwd=box.folder,
    )

    def starts():
        return [line.split() for line in journal.read_text().splitlines() if " start " in line]

    *_, pid, _, attempt = until(starts, "the replica starts")[0]
    job = attempt.split(".")[0]
    with unkillable(int(pid)):
        server.divvy.run("cancel", job)
        server.until_stuck()
        until(lambda: len(starts()) == 2, "another replica starts")
        assert server.divvy.show(job)["state"] == "ending"
    assert server.divvy.wait(job)["state"] == "cancelled"
