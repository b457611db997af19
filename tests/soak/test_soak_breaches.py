"""Each invariant is broken on purpose, from outside, and its check must notice.

Each test first shows that the check accepts the server as it was before the breach.
"""
import contextlib

import pytest

import harness

from . import invariants
from .deployment import OPERATOR, Deployment
from .jobs import LONG_LIMIT, Job

pytestmark = pytest.mark.root


@pytest.fixture(scope="module")
def lab():
    with harness.Box() as box, Deployment(box, "lab") as site:
        yield site


@pytest.fixture
def site(lab):
    """Forgets the breach of the previous test."""
    lab.jobs.clear()
    return lab


def findings(invariant, site, *arguments) -> str:
    return "\n".join(invariant(site, *arguments))


def change_database(site, *statements: str) -> None:
    """While divvyd is down, as a careless restore would."""
    script = "import sqlite3, sys; sqlite3.connect('/var/lib/divvy/divvy.db').executescript(sys.argv[1])"
    site.kill_daemon(lambda: harness.run(*site.server.enter, "/usr/bin/python3", "-c", script, ";".join(statements)))


def test_a_second_program_on_an_allocated_slice(site):
    job = Job(site, "user1", "--slice", "1g.10gb")
    device = job.holding().devices[0]
    assert findings(invariants.no_allocation_twice, site) == ""
    site.ledger.finish("second")
    site.spawn("user1", "job.sh", "second", "1G", 0, CUDA_VISIBLE_DEVICES=device).communicate()  # others cannot
    assert f"found {device} in use" in findings(invariants.no_allocation_twice, site)
    assert job.finish()


def test_shares_that_exceed_their_gpu(site):
    job = Job(site, "user1", "--gpu-mem", "14G", "--card", "gpu2")
    device = job.holding().devices[0]
    assert "exceed" not in findings(invariants.no_allocation_twice, site)
    extra = site.spawn("user2", "job.sh", "extra", "1G", 0, CUDA_VISIBLE_DEVICES=device, DIVVY_GPU_MEM_BYTES=str(14 << 30))
    site.wait(lambda: site.ledger.holders("extra"), "the second share starts")
    assert "the shares of gpu2 exceed its memory" in findings(invariants.no_allocation_twice, site)
    site.ledger.finish("extra")
    extra.communicate()
    assert job.finish()


def test_a_damaged_pattern(site, tmp_path):
    assert findings(invariants.no_pattern_is_damaged, site) == ""
    harness.write_program(tmp_path / "divvy-probe", "#!/bin/sh\nexit 5\n")
    site.spawn("", "job.sh", "damaged", "1G", "pattern", PATH=f"{tmp_path}:{site.server.env['PATH']}").communicate()
    assert "was damaged" in findings(invariants.no_pattern_is_damaged, site)


@contextlib.contextmanager
def outside_the_queue(site, *request: object):
    """A job that runs on a share of 2 GiB, which divvyd has not given it."""
    job = Job(site, "user2", *request, submit=False)
    program = site.spawn(job.user, "job.sh", job.name, *job.arguments, CUDA_VISIBLE_DEVICES=site.gpus[2],
                         DIVVY_GPU_MEM_BYTES=str(2 << 30))
    site.wait(lambda: site.ledger.holders(job.name), f"{job} starts")
    yield job
    site.ledger.finish(job.name)
    program.communicate()


def test_neighbors_that_break_a_guarantee(site):
    with outside_the_queue(site, "--gpu-compute", 0.6):
        assert findings(invariants.guarantees_can_be_kept, site) == ""
        with outside_the_queue(site, "--gpu-compute", 0.5):
            assert "the guarantees of gpu2 total 110%" in findings(invariants.guarantees_can_be_kept, site)
        with outside_the_queue(site, "--no-shim") as job:
            assert findings(invariants.guarantees_can_be_kept, site) == f"gpu2 has a guarantee beside {job}"


def test_more_jobs_than_the_policy_allows(site):
    def breaches() -> list[str]:
        checks = invariants.at_most_three_batch_shares, invariants.long_jobs_leave_room
        return [finding.split(":")[0] for check in checks for finding in check(site)]
    with contextlib.ExitStack() as jobs:
        for gpu in range(4):
            assert breaches() == []
            request = "--time", LONG_LIMIT, "--card", f"gpu{gpu}", "--cpus", 5, "--mem", "40000M"
            jobs.enter_context(outside_the_queue(site, *request)).batch = True
        assert breaches() == ["gpu2 runs 4 batch jobs", "long jobs are on every GPU",
                              "long jobs have over half of --cpus", "long jobs have over half of --mem"]


def test_shares_of_another_size_than_requested(site):
    for size, wrong in ("2G", False), ("3G", True), ("1G", True):
        with outside_the_queue(site, "--gpu-mem", size) as job:
            assert (f"{job} got 2048 MiB" in findings(invariants.allocations_fit_requests, site)) == wrong


def test_a_job_whose_row_is_deleted(site):
    job = Job(site, "user1", "--hold", memory="none")
    assert findings(invariants.no_job_lost_or_run_twice, site) == ""
    change_database(site, f"DELETE FROM jobs WHERE id = {job.id}")
    assert "was acknowledged, and divvyd does not know it" in findings(invariants.no_job_lost_or_run_twice, site)


def test_a_job_whose_start_the_database_forgets(site):
    job = Job(site, "user1", memory="none")
    assert job.finish()
    assert findings(invariants.no_job_lost_or_run_twice, site) == ""
    site.wait(lambda: not list(site.state_path("jobs").iterdir()), "its directory is removed")
    change_database(site, f"DELETE FROM attempts WHERE job_id = {job.id}",
                    f"UPDATE jobs SET state = 'pending', attempt = 0, ended_wall_us = NULL WHERE id = {job.id}")
    assert job.wait()
    assert "ran 2 times" in findings(invariants.no_job_lost_or_run_twice, site)


@pytest.mark.parametrize("options", [("--slice", "1g.10gb"), ("--gpu-mem", "8G", "--card", "gpu0", "--resumable")])
def test_a_requeue_without_a_fault(site, options):
    job = Job(site, "user1", *options)
    job.holding()
    site.insist(OPERATOR, "requeue", job.id)
    site.wait(lambda: len(site.ledger.runs(job.name)) == 2, "it runs again")
    assert job.finish()
    assert "ran again without a fault" in findings(invariants.no_job_lost_or_run_twice, site)


def test_a_time_limit_that_its_owner_did_not_ask_for(site):
    job = Job(site, "user1", "--slice", "1g.10gb")
    job.holding()
    assert findings(invariants.no_job_killed_within_its_limits, site) == ""
    seconds = (2 ** power for power in range(20))  # it must exceed the time that the job has run
    site.wait(lambda: site.run(OPERATOR, "change", job.id, "--time", f"{next(seconds)}s").returncode == 0, "a new limit")
    job.wait()
    assert f"of {job} ended as timeout" in findings(invariants.no_job_killed_within_its_limits, site)


def test_a_lease_that_outlives_its_holder(site, monkeypatch):
    """divvyd gives a reason for the idle GPU, which is true only while the lease is a declared fact."""
    with site.fact("lease"):
        lease = site.json(OPERATOR, "lease", "gpu1", "--for", "user1")["id"]
        assert findings(invariants.no_gpu_idle_without_reason, site) == ""
    monkeypatch.setattr(invariants, "eventually", last_of_three)
    assert "gpu1 is idle while" in findings(invariants.no_gpu_idle_without_reason, site)
    site.insist(OPERATOR, "lease", "end", lease)


def last_of_three(site, wrong):
    """In place of waiting for a breach to go away, which it never does."""
    return [wrong() for _ in range(3)][-1]


@pytest.mark.parametrize("leak, finding", [({"LEAK_BYTES": str(256 << 10)}, "the memory of divvyd grew"),
                                           ({"LEAK_DESCRIPTORS": "1"}, "the descriptors of divvyd grew")])
def test_a_library_that_leaks(site, monkeypatch, leak, finding):
    monkeypatch.setattr(site, "daemon_env", {"LD_PRELOAD": str(harness.BUILD / "tests/e2e/libleaks.so"), **leak})
    site.kill_daemon()
    site.get("/v1/status")
    baselines = {}
    assert findings(invariants.resources_stay_flat, site, baselines) == ""
    for _ in range(40):
        site.get("/v1/status")
    monkeypatch.setattr(invariants, "eventually", last_of_three)
    assert finding in findings(invariants.resources_stay_flat, site, baselines)
