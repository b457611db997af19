"""
Nodes as sites have them, under each plugin: left by NVIDIA's plugin and MIG Manager, in a virtual
machine, and with a driver that is older than the image. The tests also run under tests/nvidia/host.
"""

import collections.abc
import contextlib
import json
import pathlib
import platform
import socket
import subprocess
import tempfile

import pytest

import harness
import nvidias_library
from cluster import GATES, IMAGE, NODE, Cluster, has_claims, until
from earlier_manager import leave_slices, slices
from gpu_holders import in_mig_mode
from plugin_node import CARD, PLUGIN, SMALL

DRIVER = harness.BUILD / "plugins/kubernetes/dra/divvy-dra-driver"
COMMANDS = {"device": [PLUGIN, "--cut-after=1"], "dra": [DRIVER]}

pytestmark = pytest.mark.skipif(
    not has_claims() or not DRIVER.exists(),
    reason="tests/long/kubernetes starts this, for 1.34 and with a build that has the driver",
)


@pytest.fixture(scope="module", params=COMMANDS)
def kind(request: pytest.FixtureRequest) -> str:
    return request.param


@pytest.fixture(scope="module")
def cluster(kind: str) -> collections.abc.Iterator[Cluster]:
    """One for each plugin, because a node remembers the resources of a device plugin."""
    with tempfile.TemporaryDirectory(prefix="k8s-", dir="/tmp", ignore_cleanup_errors=True) as folder:
        with Cluster(pathlib.Path(folder), GATES if kind == "dra" else "") as one:
            if kind == "dra":
                one.kubectl("apply", "-f", one.write("classes.json", harness.run(DRIVER, "--device-classes").stdout))
            yield one


@contextlib.contextmanager
def serving(box: harness.Box, cluster: Cluster, kind: str) -> collections.abc.Iterator[None]:
    (box.divvy.root / "run").mkdir(exist_ok=True)
    (box.divvy.root / "run/cdi").symlink_to(cluster.folder / "cdi")
    box.divvy.configure("cdi: on\ngpus: {default: {pool: kubernetes}}\n")
    box.divvy.start()
    box.divvy.run("mode", "all", "auto")
    log = box.folder / "plugin.log"
    with open(log, "ab") as out:
        plugin = subprocess.Popen(
            [
                *COMMANDS[kind],
                "--kubelet",
                cluster.folder / "kubelet",
                "--node",
                NODE,
                "--kubeconfig",
                cluster.folder / "kubeconfig",
            ],
            env=box.divvy.env,
            stdout=out,
            stderr=out,
        )
    try:
        yield
        cluster.delete("--all", "--ignore-not-found")
    finally:
        plugin.terminate()
        plugin.wait(harness.PATIENCE)
        print(log.read_text())


def run_pod(cluster: Cluster, name: str, resource: str) -> None:
    cluster.create(name, resource)
    cluster.wait(lambda: cluster.runs(name), f"{name} runs", 90)


def is_unschedulable(cluster: Cluster, pod: str) -> bool:
    return any(one.get("reason") == "Unschedulable" for one in cluster.get("pod", pod).get("conditions", []))


def test_pods_get_slices_where_nvidias_stack_was(box: harness.Box, cluster: Cluster, kind: str) -> None:
    box.machine.up("a100-80gb:1")
    leave_slices(box, "3g.40gb", "3g.40gb")
    with socket.socket(socket.AF_UNIX) as left:  # NVIDIA's plugin was killed
        left.bind(str(cluster.folder / "kubelet/device-plugins/nvidia-mig-3g.40gb.sock"))
    with serving(box, cluster, kind):
        run_pod(cluster, "small", SMALL)
        run_pod(cluster, "medium", "nvidia.com/mig-2g.20gb")
        assert {"1g.10gb", "2g.20gb"} <= {address.partition("/")[2].partition("@")[0] for address in slices(box)}


def test_a_pod_does_not_change_the_mode_in_a_virtual_machine(box: harness.Box, cluster: Cluster, kind: str) -> None:
    box.machine.up("a100-80gb:1")
    box.machine.sim("fault", "gpu0", "passthrough")
    with serving(box, cluster, kind):
        cluster.create("small", SMALL)
        until(lambda: is_unschedulable(cluster, "small"), "the pod waits", 60)
        run_pod(cluster, "first", CARD)
        cluster.delete("first")
        run_pod(cluster, "second", CARD)
        assert is_unschedulable(cluster, "small") and not in_mig_mode(box.machine)


def test_a_pod_finds_its_images_newer_cuda(box: harness.Box, cluster: Cluster, kind: str) -> None:
    box.machine.up("a100-80gb:1", "--driver", "550.163.01")
    libraries = box.machine.folder / f"root/usr/lib/{platform.machine()}-linux-gnu"
    libraries.mkdir(parents=True, exist_ok=True)
    (libraries / "libcuda.so.550.163.01").touch()
    (libraries / "libcuda.so.1").symlink_to("libcuda.so.550.163.01")
    compat = box.folder / "compat"
    compat.mkdir()
    for name in ("libcuda.so.1", "libcuda.so.580.65.06"):
        (compat / name).touch()
    with serving(box, cluster, kind):
        pod = {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": "cuda"},
            "spec": {
                "terminationGracePeriodSeconds": 0,
                "hostNetwork": True,
                "automountServiceAccountToken": False,
                "volumes": [{"name": "compat", "hostPath": {"path": str(compat)}}],
                "containers": [
                    {
                        "name": "main",
                        "image": IMAGE,
                        "resources": {"limits": {CARD: 1}},
                        "volumeMounts": [{"name": "compat", "mountPath": "/usr/local/cuda/compat"}],
                        "command": ["sh", "-c", "strings /etc/ld.so.cache | grep '/libcuda.so.1$'; exec sleep 3600"],
                    }
                ],
            },
        }
        cluster.kubectl("create", "-f", cluster.write("cuda.json", json.dumps(pod)))
        cluster.wait(lambda: cluster.kubectl("logs", "cuda"), "the pod has read its linker cache", 90)
        assert cluster.kubectl("logs", "cuda").split()[0] == "/usr/local/cuda/compat/libcuda.so.1"


def test_pods_get_slices_on_nvidias_library() -> None:
    nvidias_library.repeat("tests/long/kubernetes/test_real_node_states.py", "-k", "where_nvidias_stack_was", count=2)
