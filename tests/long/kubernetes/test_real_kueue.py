"""examples/kueue-*.yaml with real Kueue, a real kubelet and the device plugin: two teams share four GPUs."""

import os
import subprocess

import pytest

import harness
import kueue
from cluster import NODE, PATIENCE
from k8s_site import guide_block
from kueue import A, B, OVER_QUOTA
from teams import FULL, GPU, HALF, PLUGIN, SMALL, container, pod_spec, profiles, teams_cluster

WHOLE = [{"mode": "whole"}] * 2
MIXED = {"3g.40gb": 1, "1g.10gb": 4}
ONE_GPU_OF_SLICES = {"half": HALF, **{f"small{i}": SMALL for i in range(4)}}

pytestmark = [
    pytest.mark.skipif(
        "KUBERNETES_PROGRAMS" not in os.environ or not PLUGIN.exists(),
        reason="tests/long/kubernetes starts this, with a build that has the plugin",
    ),
    pytest.mark.skipif(kueue.MISSING, reason=kueue.REASON),
]


@pytest.fixture(scope="module")
def site():
    with teams_cluster(PLUGIN) as cluster, cluster.serving(PLUGIN, WHOLE + [{"mode": "slices", "slices": MIXED}] * 2):
        kueue.start(cluster)
        yield cluster


@pytest.fixture
def cluster(site):
    yield site
    kueue.reset(site)


def lay_out(cluster, slices):
    """Gives both partitioned GPUs these slices."""
    cluster.apply_layout(WHOLE + [{"mode": "slices", "slices": slices}] * 2)
    expected = 2, 2 * slices.get("3g.40gb", 0), 2 * slices["1g.10gb"]
    cluster.wait(
        lambda: (cluster.offers(GPU), cluster.offers(HALF), cluster.offers(SMALL)) == expected, "the layout is offered"
    )


def submit(cluster, team, jobs):
    for name, resource in jobs.items():
        cluster.add(team, "Job", name, pod_spec(resource))


@pytest.mark.parametrize("team", kueue.TEAMS)
def test_a_team_gets_no_more_than_its_quota_under_any_name(cluster, team):
    lay_out(cluster, MIXED)
    kueue.forbid_borrowing(cluster, team)
    own = {**ONE_GPU_OF_SLICES, "whole": GPU, "nogpu": None}
    submit(cluster, team, own)
    cluster.wait_running(team, *own)

    reasons = {}
    for i, resource in enumerate((GPU, *profiles())):
        cluster.add(team, "Job", f"job{i}", pod_spec(resource))
        cluster.add(team, "Pod", f"pod{i}", pod_spec(resource))
        reasons[f"job{i}"] = reasons[f"pod{i}"] = OVER_QUOTA
    for i, resource in enumerate(
        ("nvidia.com/gpu.shared", f"{SMALL}.shared", "divvy/gpu-6gb", "nvidia.com/mig-9g.999gb")
    ):
        cluster.add(team, "Pod", f"unlisted{i}", pod_spec(resource))
        reasons[f"unlisted{i}"] = f"resource {resource} unavailable"
    cluster.add(team, "Deployment", "deployment", pod_spec(SMALL))
    cluster.add(team, "DaemonSet", "daemonset", pod_spec(SMALL, tolerations=[{"operator": "Exists"}]))
    cluster.add(team, "Pod", "init", pod_spec(None, initContainers=[container(SMALL, name="init")]))
    kueue.wait_held_back(cluster, team, {**reasons, **dict.fromkeys(("deployment", "daemonset", "init"), OVER_QUOTA)})
    assert "nodeName" in cluster.refusal(team, "Pod", pod_spec(SMALL, nodeName=NODE))
    placed = [pod["metadata"]["labels"]["work"] for pod in cluster.items(team, "Pod") if "nodeName" in pod["spec"]]
    assert sorted(placed) == sorted(own)


def test_slices_count_by_size(cluster):
    lay_out(cluster, MIXED)
    kueue.forbid_borrowing(cluster, A)
    for name in ("half0", "half1"):
        cluster.add(A, "Job", name, pod_spec(HALF))
    cluster.wait_running(A, "half0", "half1")
    cluster.add(A, "Job", "small", pod_spec(SMALL))
    kueue.wait_held_back(cluster, A, {"small": "divvy/mig-memory"})
    cluster.remove(A, "Job", "half0")
    for i in range(3):
        cluster.add(A, "Job", f"small{i}", pod_spec(SMALL))
    cluster.wait_running(A, "half1", "small", "small0", "small1", "small2")


def test_a_team_gets_back_the_slices_and_the_whole_gpu_that_it_lent(cluster):
    lay_out(cluster, {"1g.10gb": 7})
    everything = {"whole0": GPU, "whole1": GPU, **{f"small{i}": SMALL for i in range(14)}}
    submit(cluster, B, everything)
    cluster.wait_running(B, *everything)

    share = {"whole": GPU, **{f"small{i}": SMALL for i in range(7)}}
    submit(cluster, A, share)
    cluster.wait_running(A, *share)
    assert sorted(name.rstrip("0123456789") for name in cluster.running(B)) == ["small"] * 7 + ["whole"]

    cluster.remove(A, "Job")
    cluster.wait_running(B, *everything)


def test_a_stateful_set_grows_and_returns_what_it_borrowed(cluster):
    cluster.add(B, "StatefulSet", "server", pod_spec(GPU))
    cluster.wait_running(B, "server")
    cluster.kubectl("-n", B, "patch", "statefulset", "server", "-p", '{"spec": {"replicas": 2}}')
    cluster.wait_running(B, "server", "server")
    submit(cluster, A, {"whole": GPU})
    cluster.wait_running(A, "whole")
    assert cluster.running(B) == ["server"]


def test_the_guide_spares_work_that_is_older_than_the_queues(cluster):
    def is_unmanaged():
        return "schedulingGates" not in cluster.add(A, "Pod", "trial", pod_spec(None), "?dryRun=All")["spec"]

    cluster.kubectl("label", "namespace", A, "divvy/quota-")
    cluster.wait(is_unmanaged, "Kueue ignores the namespace")
    cluster.add(A, "Job", "training", pod_spec(None))
    cluster.add(A, "Deployment", "server", pod_spec(GPU))
    cluster.wait_running(A, "server", "training")
    after_restart = guide_block("rollout status deployment/kueue").split("kueue-controller-manager\n")[-1]
    with subprocess.Popen(
        ["bash", "-ec", after_restart], cwd=harness.SOURCE, env=cluster.env, stdout=subprocess.PIPE, text=True
    ) as guide:
        try:
            assert "training" in guide.stdout.readline()
            assert is_unmanaged()
            cluster.remove(A, "Job")
            assert guide.wait(PATIENCE) == 0
        finally:
            guide.kill()
    kueue.wait_ready(cluster)
    cluster.kubectl("-n", A, "set", "env", "deployment/server", "VERSION=2")
    cluster.wait(lambda: cluster.items(A, "Workload"), "the new version goes through the queue")


def test_with_a_quota_for_each_profile_a_mixed_layout_returns_the_right_slice(cluster):
    lay_out(cluster, MIXED)
    resources = kueue.shipped_configuration()["resources"]
    for transformation in resources["transformations"]:
        transformation["strategy"] = "Retain"
    kueue.restart_with(cluster, resources)
    try:
        for team in kueue.TEAMS:
            kueue.change_quotas(cluster, team, lambda groups: groups[0].update(kueue.page_block("coveredResources")[0]))
        halves, smalls = {"half0": HALF, "half1": HALF}, {f"small{i}": SMALL for i in range(8)}
        submit(cluster, B, halves)
        cluster.wait_running(B, *halves)
        submit(cluster, B, smalls)  # by size alone, Kueue would stop these newer jobs
        cluster.wait_running(B, *halves, *smalls)

        submit(cluster, A, {"full": FULL})
        kueue.wait_held_back(cluster, A, {"full": f"resource {FULL} unavailable"})
        assert len(cluster.running(B)) == len(halves) + len(smalls)
        submit(cluster, A, {"half": HALF})
        cluster.wait_running(A, "half")
        assert set(cluster.running(B)) in ({"half0", *smalls}, {"half1", *smalls})
    finally:
        kueue.restart_with(cluster, kueue.shipped_configuration()["resources"])
