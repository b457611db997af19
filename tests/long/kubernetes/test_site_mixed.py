"""
The guide on a busy node with three GPU models, which NVIDIA's plugin and MIG Manager have left.
The tests are steps of one scenario and run in order. The first test runs all others on NVIDIA's NVML.
"""

import collections.abc
import json
import os
import pathlib
import signal
import subprocess
import tempfile

import pytest

import harness
import nvidias_library
import real_nvml
from cluster import NODE, Cluster
from k8s_site import GPU, KUBELET_ROOT, MEDIUM, PODS, SMALL, Site, guide_block
from plugin_node import PLUGIN

HALF_A30 = "nvidia.com/mig-2g.12gb"

pytestmark = pytest.mark.skipif("DIVVY_IMAGE" not in os.environ, reason="tests/long/kubernetes starts this")


@pytest.fixture(scope="module")
def site() -> collections.abc.Iterator[Site]:
    with tempfile.TemporaryDirectory(prefix="k8s-", dir="/tmp", ignore_cleanup_errors=True) as directory:
        with Cluster(pathlib.Path(directory), report="10s", kubelet_root=KUBELET_ROOT) as cluster:
            one = Site(cluster, gpus=("h100-80gb-sxm", "a30", "l40s"))
            one.leave_as_mig_manager("gpu0", "3g.40gb", "3g.40gb")
            one.leave_as_mig_manager("gpu1", "2g.12gb", "2g.12gb")
            start_pod_of_earlier_plugin(one, "old", HALF_A30)
            yield one


def start_pod_of_earlier_plugin(site: Site, name: str, resource: str) -> None:
    """Another Divvy simulates NVIDIA's plugin, and is killed. The pod has not opened its slice yet."""
    cluster, root = site.cluster, site.cluster.folder / "earlier"
    cluster.write("earlier/etc/divvy/divvy.yaml", "cdi: on\ngpus: {default: {pool: kubernetes}}\n")
    (root / "run").mkdir(exist_ok=True)
    (root / "run/cdi").symlink_to(cluster.folder / "cdi")
    env = {**cluster.env, **site.machine.env, "DIVVY_ROOT": str(root), "NODE_NAME": NODE, "FEATURE_LABELS": "false"}
    commands = [[PLUGIN, "--kubelet", KUBELET_ROOT], [harness.PROGRAMS / "divvyd"]]
    programs = [subprocess.Popen(cluster.inside(*command), env=env) for command in commands]
    site.create(name, resource, containers=[{**site.container("main", resource, 1), "command": ["sleep", "3600"]}])
    wait_until_running(site, name)
    for nsenter in programs:
        os.kill(int(pathlib.Path(f"/proc/{nsenter.pid}/task/{nsenter.pid}/children").read_text()), signal.SIGKILL)
        nsenter.wait()
    for path in (cluster.folder / "cdi").iterdir():
        path.unlink()


def wait_until_running(site: Site, *pods: str) -> None:
    site.cluster.wait(lambda: all(site.phase(pod) == "Running" for pod in pods), f"{pods} run", 120)


def wait_for_own_pods(site: Site, count: int) -> None:
    site.cluster.wait(
        lambda: [pod["status"]["phase"] for pod in site.own_pods().values()] == ["Running"] * count,
        f"Divvy has {count} pods",
    )


def device_of(site: Site, pod: str) -> str:
    site.cluster.wait(lambda: site.request("GET", f"{PODS}/{pod}/log"), f"{pod} has opened its device")
    (device,) = json.loads(site.request("GET", f"{PODS}/{pod}/log"))["devices"]
    return device["name"]


def assert_every_gpu_runs_a_pod(site: Site) -> None:
    """Deletes the pods afterwards, as a drain does."""
    devices = {SMALL: "H100 80GB HBM3 MIG 1g.10gb", HALF_A30: "A30 MIG 2g.12gb", GPU: "L40S"}
    pods = {f"new-{number}": resource for number, resource in enumerate(devices)}
    for pod, resource in pods.items():
        site.create(pod, resource, 3600)
    wait_until_running(site, *pods)
    for pod, resource in pods.items():
        assert device_of(site, pod).endswith(devices[resource])
    site.cluster.delete(*pods)


def test_the_guide_runs_on_nvidias_library() -> None:
    """It is first, so that only one cluster runs at a time."""
    nvidias_library.repeat("tests/long/kubernetes/test_site_mixed.py", count=6)


def test_the_waiting_pods_start_beside_the_old_pod(site: Site) -> None:
    site.create("small", SMALL, 3600)
    site.create("medium", MEDIUM, 3600)
    site.follow("helm upgrade")
    site.follow("divvy/plugin=device")
    site.follow("dcgm=false")
    wait_for_own_pods(site, 3)
    site.shell(
        guide_block("cat > node.yaml").replace("\nEND", "\n  - {gpu: gpu1, mode: slices, slices: {2g.12gb: 2}}\nEND")
    )
    wait_until_running(site, "old", "small", "medium")
    assert_every_gpu_runs_a_pod(site)
    assert "default/old/main" in site.shell("kubectl -n divvy exec $POD -- divvy gpus")
    site.follow("--input -")


@pytest.mark.skipif(not real_nvml.DIRECTORY, reason="tests/nvidia/host starts this")
def test_the_divvyd_pod_uses_nvidias_library(site: Site) -> None:
    library = site.machine.folder / f"root/usr/lib64/libnvidia-ml.so.{real_nvml.VERSION}"
    assert library.read_bytes() == pathlib.Path(real_nvml.DIRECTORY, "lib/libnvidia-ml.so.1").read_bytes()
    assert f"/host{library}" in site.shell("kubectl -n divvy exec $POD -- sh -c 'busybox cat /proc/[0-9]*/maps || :'")


def test_a_new_layout_waits_only_for_the_pod_in_its_way(site: Site) -> None:
    def finish_medium_once_the_layout_waits() -> None:
        if "medium" in site.active and "default/medium/main" in (site.home / "output").read_text():
            site.cluster.delete("medium")
            site.active.remove("medium")

    change = guide_block("{1g.10gb: 7}}]").replace("layout apply", "layout apply --wait")
    site.shell(change, meanwhile=finish_medium_once_the_layout_waits)
    site.cluster.wait(lambda: site.cluster.offers(SMALL) == 7, "the node offers seven small slices")
    assert "medium" not in site.active and site.phase("small") == site.phase("old") == "Running"


def test_the_layout_returns_after_the_operators_pause(site: Site) -> None:
    label = ("label", "--overwrite", "node", NODE)
    site.cluster.kubectl(*label, "nvidia.com/gpu.deploy.device-plugin=divvy_paused-for-driver-upgrade")
    site.cluster.delete("--all")
    wait_for_own_pods(site, 0)
    assert site.driver_can_be_unloaded()
    site.cluster.kubectl(*label, "nvidia.com/gpu.deploy.device-plugin=divvy")
    assert_every_gpu_runs_a_pod(site)


def test_the_layout_returns_after_an_upgrade_of_the_hosts_driver(site: Site) -> None:
    assert not site.driver_can_be_unloaded()
    site.follow("maintenance begin")
    assert site.driver_can_be_unloaded()
    site.follow("maintenance end")
    assert_every_gpu_runs_a_pod(site)


def test_uninstall_leaves_no_pod_and_no_label(site: Site) -> None:
    site.follow("device-plugin- ")
    site.follow("helm uninstall")
    assert not site.own_pods()
    assert not [name for name in site.node()["metadata"]["labels"] if name.startswith(("nvidia.com/", "divvy/"))]
    assert site.driver_can_be_unloaded()
