"""Limits in a real slurmdbd hold for slices once the advice of `divvy slurm check` is followed."""

import json
import re

import pytest

from cluster import Cluster
from harness import until
from node import rewrite
from probe import finished

SLICES = ("--slice=1g.10gb", "--gres=mig:2g.20gb:1", "--gpu-mem=8G", "--slice=whole")
PLAIN = "--gres=gpu:a100:1"


@pytest.fixture(scope="module")
def site():
    """One node with two plain GPUs and two of Divvy's."""
    with Cluster({"a100-80gb:4": "whole whole auto auto"}) as cluster:
        settings = "AccountingStorageTRES=gres/gpu,gres/gpu:a100\nPriorityType=priority/multifactor\n"
        cluster.boot().configure("--all-requests", settings=settings, gpu_type="a100")
        yield cluster.start()


@pytest.fixture
def cluster(site, request):
    """Alice's jobs run in a new QOS without limits."""
    site.qos = re.sub(r"\W+", "_", request.node.name).lower()[-40:]
    sacctmgr(site, f"add qos {site.qos}")
    sacctmgr(site, f"modify user alice set qos+={site.qos}")
    yield site
    cancel_all(site)
    sacctmgr(site, f"modify user alice set qos-={site.qos}")
    sacctmgr(site, f"delete qos {site.qos}")


def sacctmgr(cluster, words):
    cluster.login.run("sacctmgr", "-i", *words.split())


def cancel_all(cluster):
    cluster.login.run("scancel", "-u", "alice")
    until(lambda: not cluster.login.run("squeue", "-h").stdout, "all jobs have ended", every=0.3)


def reconfigure(cluster, old, new):
    conf = cluster.etc / "slurm.conf"
    rewrite(conf, re.sub(old, new, conf.read_text(), flags=re.M))
    cluster.restart()


def set_weights(cluster, weights):
    """As a site has them before the patch. Returns the patch's notes."""
    conf = cluster.etc / "slurm.conf"
    rewrite(conf, re.sub(r"TRESBillingWeights=\S+", f"TRESBillingWeights={weights}", conf.read_text()))
    done = cluster.nodes[0].run("sh", "-c", "divvy slurm conf --diff | patch -d /etc/slurm -p1")
    cluster.restart()
    return done.stderr


def findings(cluster):
    return json.loads(cluster.nodes[0].run("divvy", "slurm", "check", "--json", check=False).stdout)["findings"]


def follow_advice(cluster, limit):
    """Sets a limit, and runs the check's command for it. Returns the check's explanation."""
    sacctmgr(cluster, f"modify qos {cluster.qos} set {limit}")
    (found,) = findings(cluster)
    cluster.login.run("sh", "-c", found["next"][0])
    assert findings(cluster) == []
    return found["why"] or ""


def starts(cluster, *request):
    """True if the job runs, and False if a limit holds it back."""
    job = cluster.alice.submit("sleep 900", f"--qos={cluster.qos}", "--time=30", *request)

    def verdict():
        shown = cluster.login.run("squeue", "-hj", job, "-o%T %r").stdout
        return re.match(r"RUNNING|PENDING (QOS|Assoc)", shown)

    runs = until(verdict, f"Slurm decides about {request}", every=0.3)[0] == "RUNNING"
    if not runs:
        cluster.login.run("scancel", job)
    return runs


@pytest.mark.parametrize(
    "limit", ["MaxTRESPerUser=gres/gpu=1", "MaxTRESPerUser=gres/gpu:a100=1", "GrpTRES=gres/gpu=1,gres/mig=1"]
)
def test_one_gpu_is_one_gpu_in_any_mixture(cluster, limit):
    set_weights(cluster, "GRES/gpu=8")
    assert follow_advice(cluster, limit) == ""
    assert starts(cluster, PLAIN)
    assert [request for request in (*SLICES, PLAIN) if starts(cluster, request)] == []
    cancel_all(cluster)
    assert all(
        starts(cluster, request)
        for request in ("--slice=3g.40gb", "--slice=2g.20gb", "--gpu-mem=8G", "--slice=1g.10gb")
    )
    assert [request for request in (*SLICES, PLAIN) if starts(cluster, request)] == []


def test_with_billed_cpus_the_quota_doubles_as_the_check_says(cluster):
    set_weights(cluster, "CPU=1,GRES/gpu=64")
    assert "doubles the quota" in follow_advice(cluster, "MaxTRESPerUser=gres/gpu=1")
    assert starts(cluster, PLAIN) and starts(cluster, "--slice=7g.80gb")
    assert [request for request in (*SLICES, PLAIN) if starts(cluster, request)] == []


def test_no_gpu_hours_means_no_slices(cluster):
    set_weights(cluster, "CPU=1,GRES/gpu=64")
    follow_advice(cluster, "GrpTRESMins=billing=100000,gres/gpu=0")
    assert [request for request in (*SLICES, PLAIN) if starts(cluster, request)] == []
    assert starts(cluster)


@pytest.mark.parametrize("weights", ["GRES/gpu=8", "CPU=1,GRES/gpu=64"])
@pytest.mark.parametrize("key", ["MaxTRESPerUser", "MaxTRESPerJob", "MaxTRESPerNode"])
def test_an_exclusive_job_still_starts(cluster, weights, key):
    set_weights(cluster, weights)
    follow_advice(cluster, f"{key}=gres/gpu=4")
    assert starts(cluster, "--exclusive", PLAIN)
    cancel_all(cluster)
    assert starts(cluster, "--exclusive", "--slice=1g.10gb")


@pytest.mark.parametrize("of_qos, of_account", [("gres/gpu=2", "billing=8"), ("billing=100", "gres/gpu=1")])
def test_a_qos_does_not_override_the_limit_of_an_account(cluster, request, of_qos, of_account):
    set_weights(cluster, "GRES/gpu=8")
    clear = "modify account lab set GrpTRES=billing=-1,gres/gpu=-1,gres/unit:mem=-1"
    request.addfinalizer(lambda: sacctmgr(cluster, clear))
    sacctmgr(cluster, f"modify account lab set GrpTRES={of_account}")
    assert "doubles the quota" in follow_advice(cluster, f"GrpTRES={of_qos}")
    assert starts(cluster, "--slice=7g.80gb")
    assert [one for one in SLICES if starts(cluster, one)] == []


@pytest.mark.parametrize(
    "minimum, enough, too_little",
    [("gres/gpu:a100=1", "--slice=1g.10gb", "--ntasks=1"), ("gres/gpu=2", "--gres=mig:7g.80gb:2", PLAIN)],
)
def test_slices_can_reach_a_minimum(cluster, minimum, enough, too_little):
    set_weights(cluster, "GRES/gpu=8")
    assert follow_advice(cluster, f"MinTRESPerJob={minimum}") == ""
    assert starts(cluster, enough) and not starts(cluster, too_little)


def test_a_weight_of_one_for_a_gpu_leaves_no_slice_free(cluster):
    sacctmgr(cluster, f"modify qos {cluster.qos} set GrpTRES=billing=4")
    assert "cost more than your plain GPUs" in " ".join(set_weights(cluster, "GRES/gpu=1").split())
    assert [starts(cluster, "--slice=3g.40gb") for _ in range(2)] == [True, False]
    cancel_all(cluster)

    found = {one["id"]: one for one in findings(cluster)}
    reconfigure(cluster, r"TRESBillingWeights=\S+", found["slices_overpriced"]["next"][0])
    limit = re.search(r"set (billing=\d+)", found["billing_miscounts_slices"]["why"])[1]
    sacctmgr(cluster, f"modify qos {cluster.qos} set GrpTRES={limit}")
    assert findings(cluster) == []
    assert starts(cluster, "--exclusive", PLAIN)


def test_a_full_slice_gets_the_priority_of_a_gpu(cluster):
    set_weights(cluster, "GRES/gpu=8")
    reconfigure(cluster, r"^(?=PriorityType)", "PriorityWeightTRES=GRES/gpu=30000\n")
    (found,) = findings(cluster)
    reconfigure(cluster, r"PriorityWeightTRES=.*", found["next"][0])
    jobs = [cluster.alice.submit("true", request) for request in (PLAIN, "--slice=7g.80gb")]
    for job in jobs:
        finished(cluster.login, job)
    assert {cluster.login.run("squeue", "-htall", "-j", job, "-o%Q").stdout for job in jobs} == {"15000\n"}
    assert findings(cluster) == []


def test_a_user_who_sees_only_some_limits_is_not_reassured(cluster):
    conf = cluster.etc / "slurmdbd.conf"
    conf.write_text(f"{conf.read_text()}PrivateData=accounts,users\n")
    cluster.login.systemctl("restart", "slurmdbd")
    until(lambda: "limits_unread" not in [one["id"] for one in findings(cluster)], "root sees all limits", every=0.3)
    done = cluster.alice.run("divvy", "slurm", "check", on=cluster.nodes[0])
    assert "does not show all associations" in " ".join(done.stdout.split())
