"""examples/quota.yaml on a real cluster: a team without Kueue gets what its quota lists, and nothing else."""

import json
import os

import pytest

from cluster import has_claims
from k8s_site import guide_block
from teams import (
    DRIVER,
    FULL,
    GPU,
    HALF,
    PLUGIN,
    SMALL,
    claiming,
    container,
    devices,
    pod_spec,
    profiles,
    teams_cluster,
)

TEAM = "team-a"
QUOTA = f"/api/v1/namespaces/{TEAM}/resourcequotas/gpus"
LISTED = {"whole": GPU, "half": HALF, **{f"small{i}": SMALL for i in range(4)}}
LAYOUT = [
    {"mode": "whole"},
    {"mode": "slices", "slices": {"3g.40gb": 1, "1g.10gb": 4}},
    {"mode": "slices", "slices": {"7g.80gb": 1}},
]

pytestmark = pytest.mark.skipif(
    "KUBERNETES_PROGRAMS" not in os.environ or not PLUGIN.exists(),
    reason="tests/long/kubernetes starts this, with a build that has the plugin",
)


@pytest.fixture(scope="module", params=[PLUGIN, DRIVER], ids=["plugin", "dra"])
def site(request):
    if request.param == DRIVER and not has_claims():
        pytest.skip("DRA needs Kubernetes 1.34")
    with teams_cluster(request.param) as cluster, cluster.serving(request.param, LAYOUT):
        cluster.create_namespaces(TEAM)
        cluster.shell(guide_block("examples/quota.yaml"))
        assert cluster.keeps_its_label(TEAM)
        cluster.wait(lambda: "does not list" in cluster.refusal(TEAM, "Pod", pod_spec(FULL)), "the policy is in force")
        yield cluster


@pytest.fixture
def cluster(site):
    site.wait(
        lambda: set(site.request("GET", QUOTA)["status"].get("used", {}).values()) == {"0"}, "the quota is unused"
    )
    yield site
    site.clear(TEAM, "default")


def test_a_team_runs_its_quota_and_gets_no_more_under_any_name(cluster):
    for name, resource in LISTED.items():
        cluster.add(TEAM, "Pod", name, pod_spec(resource))
    cluster.add(TEAM, "Pod", "no-gpu", pod_spec(FULL, 0))
    cluster.wait_running(TEAM, *LISTED, "no-gpu")
    unknown = (
        "nvidia.com/mig-9g.999gb",
        "nvidia.com/gpu.shared",
        f"{SMALL}.shared",
        "nvidia.com/small",
        "divvy/gpu-6gb",
    )
    for resource in (GPU, *profiles(), *unknown):
        reason = (
            "exceeded quota" if resource in LISTED.values() else f"the quota gpus does not list requests.{resource}"
        )
        assert reason in cluster.refusal(TEAM, "Pod", pod_spec(resource))
        assert reason in cluster.refusal(TEAM, "Pod", pod_spec(None, initContainers=[container(resource, name="init")]))
        assert reason in cluster.refusal(
            TEAM, "Pod", pod_spec(None, containers=[container(None), container(resource, name="second")])
        )


def test_a_job_does_not_get_an_idle_slice_of_an_unlisted_profile(cluster):
    cluster.add(TEAM, "Job", "hog", pod_spec(FULL))
    cluster.wait(
        lambda: (
            f"does not list requests.{FULL}" in json.dumps(cluster.request("GET", f"/api/v1/namespaces/{TEAM}/events"))
        ),
        "the Job says why it has no pod",
    )
    cluster.add("default", "Job", "other", pod_spec(FULL))  # a namespace without such a quota
    cluster.wait_running("default", "other")
    assert not cluster.items(TEAM, "Pod")


def test_claims_need_their_class_in_the_quota(cluster):
    if not cluster.gates:
        pytest.skip("the device plugin has no claims")
    small, full = "divvy-mig-1g.10gb", "divvy-mig-7g.80gb"
    for name in ("divvy-gpu", "divvy-mig", small, full):
        assert f"does not list {name}.deviceclass" in cluster.refusal(TEAM, "ResourceClaim", devices(name))
        assert "does not list" in cluster.refusal(TEAM, "Pod", pod_spec(f"deviceclass.resource.kubernetes.io/{name}"))

    key = f"{small}.deviceclass.resource.k8s.io/devices"
    cluster.kubectl("-n", TEAM, "patch", "resourcequota", "gpus", "-p", json.dumps({"spec": {"hard": {key: "1"}}}))
    cluster.wait(
        lambda: (
            key in cluster.request("GET", QUOTA)["status"]["used"]
            and not cluster.refusal(TEAM, "ResourceClaim", devices(small))
        ),
        "the class is allowed",
    )
    assert f"does not list {full}" in cluster.refusal(TEAM, "ResourceClaim", devices(small, full))
    cluster.add(TEAM, "ResourceClaimTemplate", "small", {"spec": devices(small)})
    cluster.add(TEAM, "Pod", "claimant", claiming(resourceClaimTemplateName="small"))
    cluster.wait_running(TEAM, "claimant")
    assert "exceeded quota" in cluster.refusal(TEAM, "ResourceClaim", devices(small))
