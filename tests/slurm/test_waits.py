"""A job that Slurm has started waits on a fragmented node."""

import time

import pytest

from harness import PATIENCE, until
from probe import PROBE, hold

pytestmark = pytest.mark.parametrize("node", [("slices", "slices")], indirect=True, ids=["two partitioned"])


@pytest.fixture
def halves(node):
    """Each GPU has room for only one of these jobs, so eight units stay free."""
    node.run("sh", "-ec", "mkdir -p /run/login/etc/divvy; echo 'cluster: slurm' >/run/login/etc/divvy/divvy.yaml")
    node.follow()
    return [hold(node, "--slice=4g.40gb", "--time=30") for _ in range(2)]


def why(node, job):
    return " ".join(node.run("divvy", "--root", "/run/login", "why", job).stdout.split())


def field(node, job, name):
    return node.run("squeue", "-htall", "-j", job, f"-O{name}:0").stdout.strip()


def test_why_says_what_it_waits_for(node, halves):
    job = node.submit(f"{PROBE}; sleep 600", "--slice=7g.80gb")
    until(lambda: f"#{job} is waiting on node1 for its slices: " in why(node, job), "why names the wait", every=0.5)
    assert "gpu0" in why(node, job)
    node.run("scancel", halves[0])
    until(lambda: "waiting" not in why(node, job), "why no longer does", every=0.5)
    assert field(node, job, "admin_comment") in ("", "(null)")


def test_no_job_enters_a_reservation(node, halves):
    hour = 3600
    begins = int(time.time()) + hour + 50
    start = time.strftime("%FT%T", time.localtime(begins))
    node.run("scontrol", "create", "reservation", f"starttime={start}", "duration=120", "users=daemon", "nodes=ALL")
    job = node.submit(PROBE, "--slice=7g.80gb", "--time=60")
    until(lambda: node.restarts()[job] == 1, "the job is requeued", every=0.5)
    until(lambda: "before a reservation" in why(node, job), "why gives the cause", every=0.5)
    assert field(node, job, "TimeLimit") == "1:00:00" and '"devices"' not in node.said(job)
    assert [node.jobs()[one] for one in halves] == ["RUNNING"] * 2


def test_a_large_slice_with_a_short_limit_starts_after_one_requeue(node, halves):
    job = node.submit(PROBE, "--slice=7g.80gb", "--time=1")
    until(lambda: node.restarts()[job] == 1, "the job is requeued", patience=80 + PATIENCE, every=1)
    until(lambda: field(node, job, "TimeLimit") == "1:00", "it has its own limit again", every=0.5)
    until(lambda: field(node, job, "TimeLimit") == "3:00", "it waits longer", patience=220 + PATIENCE, every=1)
    later = node.submit("sleep 600", "--slice=4g.40gb")
    node.run("scancel", halves[0])
    until(lambda: node.jobs()[job] == "COMPLETED", "it has run before the later job", every=0.5)
    assert node.restarts()[job] == 1 and "MIG 7g.80gb" in node.said(job)
    node.run("scancel", later)
