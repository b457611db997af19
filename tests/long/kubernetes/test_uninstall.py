"""The guide's removal of Divvy from a node whose GPUs have slices and pods."""

import os
import pathlib
import tempfile

import pytest

import harness
from cluster import Cluster
from k8s_site import KUBELET_ROOT, SMALL, Site
from teams import pod_spec

pytestmark = pytest.mark.skipif("DIVVY_IMAGE" not in os.environ, reason="tests/long/kubernetes starts this")


@pytest.fixture
def site():
    with tempfile.TemporaryDirectory(prefix="k8s-", dir="/tmp", ignore_cleanup_errors=True) as directory:
        with Cluster(pathlib.Path(directory), kubelet_root=KUBELET_ROOT) as cluster:
            yield Site(cluster)


def test_the_gpus_work_after_a_reboot_and_the_node_takes_pods(site):
    cluster = site.cluster
    site.leave_as_mig_manager("gpu1", "3g.40gb")
    site.follow("helm upgrade")
    site.follow("divvy/plugin=device")
    cluster.wait(lambda: [pod["status"]["phase"] for pod in site.own_pods().values()] == ["Running"] * 3, "Divvy runs")
    site.follow("cat > node.yaml")
    template = {"metadata": {"labels": {"work": "chat"}}, "spec": pod_spec(SMALL)}
    site.request(
        "POST",
        "/apis/apps/v1/namespaces/default/deployments",
        {"metadata": {"name": "chat"}, "spec": {"selector": {"matchLabels": {"work": "chat"}}, "template": template}},
    )
    cluster.wait(lambda: site.get("/apis/apps/v1/deployments")["items"][0]["status"].get("readyReplicas"), "it runs")

    for step in "mode: whole}]'", "device-plugin- ", "helm uninstall":
        site.follow(step)
    site.machine.sim("reboot")
    for gpu in "0", "1":
        env = {**site.machine.env, "CUDA_VISIBLE_DEVICES": gpu}
        harness.run(harness.PROGRAMS / "divvy-probe", "--mem", "70G", "--seconds", "0", env=env)
    site.request("POST", "/api/v1/namespaces/default/pods", {"metadata": {"name": "next"}, "spec": pod_spec(None)})
    cluster.wait(lambda: site.phase("next") == "Running", "the node takes pods")
