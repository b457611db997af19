"""examples/kueue-*.yaml with real Kueue, a real kubelet and the device plugin: two teams share four GPUs."""

import os

import pytest

import kueue
from cluster import IMAGE, NODE
from k8s_site import guide_block
from kueue import A, B, OVER_QUOTA
from teams import FULL, GPU, HALF, PLUGIN, SMALL, container, pod_spec, profiles, teams_cluster

WHOLE = [{"mode": "whole"}] * 2
MIXED = {"3g.40gb": 1, "1g.10gb": 4}
SEVEN = {"1g.10gb": 7}
SHARE = {"whole": GPU, **{f"small{i}": SMALL for i in range(7)}}
EVERYTHING = {"whole0": GPU, "whole1": GPU, **{f"small{i}": SMALL for i in range(14)}}

pytestmark = [
    pytest.mark.skipif(
        "KUBERNETES_PROGRAMS" not in os.environ or not PLUGIN.exists(),
        reason="tests/long/kubernetes starts this, with a build that has the plugin",
    ),
    pytest.mark.skipif(kueue.MISSING, reason=kueue.REASON),
]


@pytest.fixture(scope="module")
def site():
    with teams_cluster(PLUGIN) as cluster, cluster.serving(PLUGIN, WHOLE + [{"mode": "slices", "slices": SEVEN}] * 2):
        cluster.create_namespaces(*kueue.TEAMS)
        kueue.start(cluster)
        yield cluster


@pytest.fixture
def cluster(site):
    kueue.apply_queues(site)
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


def running_pods(cluster, team):
    """A pod that is stopped or replaced leaves this set."""
    pods = [pod for pod in cluster.items(team, "Pod") if pod["status"]["phase"] == "Running"]
    return {pod["metadata"]["uid"] for pod in pods if "deletionTimestamp" not in pod["metadata"]}


def test_applying_the_queues_stops_nothing_and_queues_the_next_pods(site):
    """It comes first, because the cluster must not have the queues yet."""
    for team in kueue.TEAMS:
        submit(site, team, {"training": SMALL})
        site.add(team, "Deployment", "server", pod_spec(SMALL))
        site.add(team, "Pod", "notebook", pod_spec(SMALL))
        site.wait_running(team, "training", "server", "notebook")
    before = {team: running_pods(site, team) for team in kueue.TEAMS}
    try:
        site.shell(guide_block("older-pods"))
        kueue.apply_queues(site)
        for team in kueue.TEAMS:
            assert site.keeps_its_label(team)
            site.wait(lambda: not site.refusal(team, "Pod", pod_spec(SMALL, 4)), "the rest of the quota can be used")
            assert "exceeded quota" in site.refusal(team, "Pod", pod_spec(SMALL, 5))
            site.kubectl("-n", team, "annotate", "job", "training", "note=Kueue looks at a Job that changes")
            submit(site, team, {"new": GPU})
            site.wait_running(team, "training", "server", "notebook", "new")
            assert before[team] < running_pods(site, team)
            assert len(site.items(team, "Workload")) == 1

        site.kubectl("-n", A, "delete", "pod", "--selector=work=training")
        site.kubectl("-n", A, "set", "env", "deployment/server", "VERSION=2")
        site.wait(lambda: len(site.items(A, "Workload")) == 3, "the next pods of older work go through the queue")
    finally:
        site.kubectl("delete", "quota", "--all", "--all-namespaces")
        kueue.reset(site)


@pytest.mark.parametrize("team", kueue.TEAMS)
def test_a_team_gets_no_more_than_its_quota_under_any_name(cluster, team):
    kueue.forbid_borrowing(cluster, team)
    own = {**SHARE, "nogpu": None}
    submit(cluster, team, own)
    cluster.wait_running(team, *own)

    reasons = {}
    for i, resource in enumerate((GPU, *profiles())):
        cluster.add(team, "Job", f"job{i}", pod_spec(resource))
        cluster.add(team, "Pod", f"pod{i}", pod_spec(resource))
        reasons[f"job{i}"] = reasons[f"pod{i}"] = OVER_QUOTA if resource in own.values() else "unavailable"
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


def test_a_namespace_without_its_queue_gets_only_pods_without_devices(cluster):
    cluster.kubectl("-n", A, "delete", "localqueue", "default")
    cluster.wait(lambda: "needs a LocalQueue" in cluster.refusal(A, "Pod", pod_spec(GPU)), "pods are refused")
    assert "needs a LocalQueue" in cluster.refusal(
        A, "Pod", pod_spec(None, initContainers=[container(GPU, name="init")])
    )
    assert not cluster.refusal(A, "Pod", pod_spec(None))
    assert not cluster.refusal(A, "Pod", pod_spec(None, containers=[{"name": "main", "image": IMAGE}]))
    assert not cluster.refusal("default", "Pod", pod_spec(GPU))
    submit(cluster, A, {"early": GPU})
    kueue.apply_queues(cluster)
    cluster.wait_running(A, "early")
    assert len(cluster.items(A, "Workload")) == 1


def test_a_team_gets_back_what_it_lent_but_stops_nobody_for_a_slice_that_no_node_has(cluster):
    submit(cluster, B, EVERYTHING)
    cluster.wait_running(B, *EVERYTHING)
    before = running_pods(cluster, B)
    submit(cluster, A, {"half": HALF})
    kueue.wait_held_back(cluster, A, {"half": f"resource {HALF} unavailable"})
    assert running_pods(cluster, B) == before

    submit(cluster, A, SHARE)
    cluster.wait_running(A, *SHARE)
    assert sorted(name.rstrip("0123456789") for name in cluster.running(B)) == ["small"] * 7 + ["whole"]

    cluster.remove(A, "Job")
    cluster.wait_running(B, *EVERYTHING)


def test_a_stateful_set_grows_and_returns_what_it_borrowed(cluster):
    cluster.add(B, "StatefulSet", "server", pod_spec(GPU))
    cluster.wait_running(B, "server")
    cluster.kubectl("-n", B, "patch", "statefulset", "server", "-p", '{"spec": {"replicas": 2}}')
    cluster.wait_running(B, "server", "server")
    submit(cluster, A, {"whole": GPU})
    cluster.wait_running(A, "whole")
    assert cluster.running(B) == ["server"]


def test_a_mixed_layout_returns_the_right_slice(cluster):
    lay_out(cluster, MIXED)
    try:
        for team in kueue.TEAMS:
            kueue.change_quotas(cluster, team, lambda groups: groups[0].update(kueue.page_block("coveredResources")[0]))
        halves, smalls = {"half0": HALF, "half1": HALF}, {f"small{i}": SMALL for i in range(8)}
        submit(cluster, B, halves)
        cluster.wait_running(B, *halves)
        submit(cluster, B, smalls)  # Kueue prefers to stop the newer jobs
        cluster.wait_running(B, *halves, *smalls)

        submit(cluster, A, {"full": FULL})
        kueue.wait_held_back(cluster, A, {"full": f"resource {FULL} unavailable"})
        assert len(cluster.running(B)) == len(halves) + len(smalls)
        submit(cluster, A, {"half": HALF})
        cluster.wait_running(A, "half")
        assert set(cluster.running(B)) in ({"half0", *smalls}, {"half1", *smalls})
    finally:
        cluster.clear(*kueue.TEAMS)
        lay_out(cluster, SEVEN)
