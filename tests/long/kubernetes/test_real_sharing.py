"""The CUDA shim and sharing.mps on a real cluster, with divvyd in its pod from the Helm chart."""
import json
import os
import pathlib
import tempfile

import pytest
import yaml

import harness
from cluster import NODE, Cluster
from k8s_site import GPU, PODS, Site

SHARE = "divvy/gpu-6gb"
GIB = 1 << 30

pytestmark = pytest.mark.skipif("DIVVY_IMAGE" not in os.environ, reason="tests/long/kubernetes starts this")


def divvy(site, *words):
    return site.cluster.kubectl("-n", "divvy", "exec", "daemonset/divvyd", "--", "divvy", *words)


@pytest.fixture(scope="module")
def site():
    """gpu0 is offered in shares of 6 GiB, and gpu1 as four MPS replicas."""
    with tempfile.TemporaryDirectory(prefix="k8s-", dir="/tmp", ignore_cleanup_errors=True) as folder:
        os.chmod(folder, 0o755)  # the MPS server runs as the pod's user, and opens the simulated GPU
        with Cluster(pathlib.Path(folder)) as cluster:
            one = Site(cluster)
            control = one.machine.folder / "root/usr/bin/nvidia-cuda-mps-control"
            program = control.resolve()
            control.unlink()
            control.symlink_to(f"/host{program}")  # as divvyd's pod sees it
            values = yaml.safe_load((one.home / "values.yaml").read_text())
            del values["kubeletRoot"]
            values["metrics"] = {"enabled": False}
            values["divvyd"]["config"] = "cdi: on\ncards: {default: {pool: kubernetes}}\nsharing: {shim: on}\n"
            values["plugin"]["env"]["DIVVY_SHARE_MEMORY"] = "6G"
            values["plugin"]["config"] = f"version: v1\nsharing: {{mps: {{resources: [{{name: {GPU}, replicas: 4}}]}}}}\n"
            (one.home / "values.yaml").write_text(yaml.safe_dump(values))
            one.follow("helm upgrade --install")
            cluster.kubectl("label", "--overwrite", "node", NODE, "nvidia.com/gpu.deploy.device-plugin=divvy")
            cluster.wait(lambda: divvy(one, "mode", "gpu0", "shared") is not None, "gpu0 is shared", 120)
            cluster.wait(lambda: cluster.offers(SHARE) == 12 and cluster.offers(GPU) == 4, "shares and replicas are offered", 120)
            yield one


def container(site, name, resource, count, script):
    return {**site.container(name, resource, 0), "command": ["sh", "-ec", script], "resources": {"limits": {resource: str(count)}}}


def log(site, pod, name):
    return site.request("GET", f"{PODS}/{pod}/log?container={name}")


def total(site, pod, name):
    return json.loads(log(site, pod, name).splitlines()[0])["devices"][0]["total_bytes"]


def status(site, pod):
    return site.get(f"{PODS}/{pod}")["status"].get("containerStatuses", [{}])[0]


def test_containers_get_the_size_of_their_shares(site):
    cluster = site.cluster
    script = "divvy-probe --json --mem 5G; ! divvy-probe --quiet --mem 7G; echo done; while [ ! -e /sim/again ]; do sleep 0.2; done"
    site.create("a", SHARE, restartPolicy="Always", containers=[container(site, "main", SHARE, 1, script)],
                initContainers=[container(site, "init", SHARE, 2, "divvy-probe --json --mem 11G")])
    cluster.wait(lambda: status(site, "a").get("ready") and "done" in log(site, "a", "main"), "it has run", 120)
    assert (total(site, "a", "init"), total(site, "a", "main")) == (12 * GIB, 6 * GIB)
    assert "CUDA_ERROR_OUT_OF_MEMORY" in log(site, "a", "main")
    assert "shared, shim" in divvy(site, "gpus")

    # Only the kubelet's checkpoint and divvyd's database are left, as after a reboot.
    harness.run(*cluster.inside("sh", "-c", "rm -r /run/divvy/shim /run/cdi/divvy-share-*"))
    cluster.kubectl("-n", "divvy", "delete", "pod", "--all")
    (site.machine.folder / "again").touch()
    cluster.wait(lambda: status(site, "a")["restartCount"] and "done" in log(site, "a", "main"), "it has run again", 180)
    assert total(site, "a", "main") == 6 * GIB
    cluster.delete("a")
    cluster.wait(lambda: not cluster.works("sh", "-c", "ls -d /run/divvy/shim/pod.* || ls /run/cdi/divvy-share-*"), "its files are gone")


def test_a_pod_is_a_client_of_the_mps_server(site):
    site.cluster.wait(lambda: site.cluster.offers(GPU) == 4, "the server runs", 120)
    script = "divvy-probe --quiet --mem 19G; ! divvy-probe --quiet --mem 21G; echo >/dev/shm/mark"
    site.create("b", GPU, containers=[container(site, "main", GPU, 1, script)])
    site.cluster.wait(lambda: site.phase("b") in ("Succeeded", "Failed"), "it has run", 120)
    assert "CUDA_ERROR_OUT_OF_MEMORY" in log(site, "b", "main") and site.phase("b") == "Succeeded"
    assert site.cluster.works("test", "-e", "/dev/shm/divvy-mps/1/mark")
    assert site.node()["metadata"]["labels"]["nvidia.com/mps.capable"] == "true"
