"""A job that Slurm has started waits on a fragmented node."""

import time

import pytest

from harness import PATIENCE, until, write_program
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


def reserve_in_an_hour(node):
    hour = 3600
    begins = int(time.time()) + hour + 50
    start = time.strftime("%FT%T", time.localtime(begins))
    node.run("scontrol", "create", "reservation", f"starttime={start}", "duration=120", "users=daemon", "nodes=ALL")


def before_requeue(node, lines):
    """Makes `scontrol requeue` run these lines first."""
    wrapper = node.dir / "log/scontrol"
    write_program(wrapper, f'#!/bin/sh\nif [ "$1" = requeue ]; then {lines}; fi\nexec /run/real/scontrol "$@"\n')
    node.run("install", "-D", "/usr/bin/scontrol", "/run/real/scontrol")
    node.run("mount", "--bind", wrapper, "/usr/bin/scontrol")


def test_a_slice_that_is_free_during_the_requeue_does_not_start_the_script(node, halves):
    ran = node.out / "ran"
    before_requeue(node, f"scancel {halves[0]}; sleep 10")
    reserve_in_an_hour(node)
    job = node.submit(f"touch '{ran}'; sleep 600", "--slice=7g.80gb", "--time=60")
    until(
        lambda: (node.restarts()[job], node.jobs()[job]) == (1, "PENDING"),
        "it is requeued",
        patience=30 + PATIENCE,
        every=0.5,
    )
    assert node.jobs()[halves[0]] == "CANCELLED" and not ran.exists()


def test_a_job_whose_requeue_fails_keeps_its_time(node, halves):
    before_requeue(node, "exit 1")
    job = node.submit(PROBE, "--slice=7g.80gb", "--time=1")
    until(lambda: field(node, job, "TimeLimit") == "3:00", "it waits longer", patience=80 + PATIENCE, every=1)
    node.run("scancel", halves[0])
    until(lambda: node.jobs()[job] == "COMPLETED", "it has run", patience=60 + PATIENCE, every=1)
    assert node.restarts()[job] == 0


def test_no_job_enters_a_reservation(node, halves):
    reserve_in_an_hour(node)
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
