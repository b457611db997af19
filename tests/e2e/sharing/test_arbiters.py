"""divvyd keeps an arbiter running for each GPU with a compute guarantee."""
import os
import pathlib
import signal

import pytest

from grants import Grants
from harness import PROGRAMS, lives, until
from prometheus_text import scrape, value
from host import FULL

pytest.register_assert_rewrite("reference_server")
from reference_server import Server  # noqa: E402

BUSY = ("divvy-probe", "--load", "100", "--seconds", "600")
CONFIG = "cards: {default: {pool: queue, mode: shared, hard: true}}\nsharing: {shim: on}\n"


@pytest.fixture
def divvy(box):
    box.machine.up("a100-80gb:1")
    box.divvy.configure(CONFIG)
    return box.divvy


def arbiters(divvy):
    def name(pid):
        try:
            return pathlib.Path(f"/proc/{pid}/comm").read_text().strip()
        except OSError:
            return None
    return [pid for pid in divvy.processes() if name(pid) == "divvy-share"]


def submit_busy(divvy, *options):
    job = divvy.submit("--gpu-mem", "4G", *options, "--", *BUSY)
    divvy.wait_state(job, "running")
    return job, Grants(next((divvy.root / f"run/divvy/shim/job.{job}.1").glob("GPU-*")))


def wait_granted(grants):
    """Until an arbiter has charged it for more kernels."""
    charged_us = grants.read()[2]
    until(lambda: grants.read()[2] > charged_us, "its kernels are charged")


def warnings(divvy):
    return [w["text"] for w in divvy.json("status")["warnings"] if w["code"] == "arbiter_failed"]


@pytest.mark.smoke
def test_an_arbiter_runs_while_there_is_a_guarantee_and_outlives_divvyd(divvy):
    divvy.start()
    _, plain = submit_busy(divvy)
    assert not arbiters(divvy)
    job, grants = submit_busy(divvy, "--gpu-compute", "0.3")
    wait_granted(grants)
    wait_granted(plain)
    [first] = arbiters(divvy)
    divvy.kill()
    wait_granted(grants)
    divvy.start()
    seconds = value(scrape(divvy), "divvy_share_gpu_seconds_total", gpu="0", job_id=str(job))
    assert 0 < seconds <= grants.read()[2] / 1e6 + 1e-3
    assert arbiters(divvy) == [first]
    os.kill(first, signal.SIGKILL)
    until(lambda: set(arbiters(divvy)) - {first}, "another arbiter runs")
    wait_granted(grants)
    assert not warnings(divvy)
    divvy.run("cancel", job)
    until(lambda: not arbiters(divvy), "the arbiter exits")


@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGSTOP][:2 if FULL else 1], ids=lambda how: how.name)
@pytest.mark.sampled
def test_an_arbiter_that_ends_or_hangs_is_replaced(divvy, how):
    _, grants = submit_busy(divvy.start(), "--gpu-compute", "0.3")
    wait_granted(grants)
    [first] = arbiters(divvy)
    os.kill(first, how)
    until(lambda: not lives(str(first)), "it is gone")
    wait_granted(grants)
    assert how == signal.SIGTERM or f"its arbiter, process {first}, does not respond" in divvy.said()


def test_status_warns_while_the_arbiter_cannot_run(box, divvy):
    libexec = box.folder / "libexec"
    libexec.mkdir()
    (libexec / "divvy-supervise").symlink_to(PROGRAMS / "divvy-supervise")
    _, grants = submit_busy(divvy.start(env={"DIVVY_LIBEXEC": str(libexec)}), "--gpu-compute", "0.3")
    [warning] = until(lambda: warnings(divvy), "status warns")
    assert warning.startswith("compute guarantees on gpu0 are not enforced") and "divvy-share" in warning
    (libexec / "divvy-share").symlink_to(PROGRAMS / "divvy-share")
    wait_granted(grants)
    until(lambda: not warnings(divvy), "the warning goes")


@pytest.mark.root
@pytest.mark.slow
def test_on_lab_the_jobs_of_two_users_are_both_scheduled(box):
    with Server(box, "lab") as server:
        server.first_day({"user1": "nlp-lab", "user2": "nlp-lab"}, modes={"gpu2": "shared"})
        server.shell("echo 'sharing: {shim: on}' >>/etc/divvy/divvy.yaml && divvy reload")
        server.shell("for gpu in 0 1 3; do divvy pool gpu$gpu off; done")
        jobs = [server.divvy("submit", "--gpu-mem", "6G", "--gpu-compute", fraction, "--", *BUSY, user=user)["id"]
                for user, fraction in (("user1", 0.75), ("user2", 0.25))]
        paths = [box.divvy.root / f"run/divvy/shim/job.{job}.1" / server.cards()[2]["uuid"] for job in jobs]
        for path in paths:
            until(path.exists, "the job has a share of gpu2")
            wait_granted(Grants(path))
        for path in (paths[1] / "grant", paths[0] / "demand", paths[0] / "wake"):
            assert "Permission denied" in server.shell(f"true 3<>{path}", "user2", check=False).stderr
        server.assert_sound()
