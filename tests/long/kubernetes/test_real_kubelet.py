"""The device plugin with a real kubelet: what pods get, and what they survive."""
import collections.abc
import os
import pathlib
import signal
import subprocess
import tempfile

import pytest

import harness
from cluster import Cluster, until
from plugin_node import CARD, PLUGIN, SMALL, Node


pytestmark = pytest.mark.skipif("KUBERNETES_PROGRAMS" not in os.environ or not PLUGIN.exists(),
                                reason="tests/long/kubernetes starts this, with a build that has the plugin")


@pytest.fixture(scope="module")
def cluster() -> collections.abc.Iterator[Cluster]:
    with tempfile.TemporaryDirectory(prefix="k8s-", dir="/tmp", ignore_cleanup_errors=True) as folder:
        with Cluster(pathlib.Path(folder)) as one:
            yield one


@pytest.fixture
def node(box: harness.Box, cluster: Cluster) -> collections.abc.Iterator[Node]:
    one = Node(box, cluster)
    until(lambda: cluster.offers(SMALL) == 2, "the node offers two slices", 60, 0.2)
    yield one
    cluster.delete("--all", "--ignore-not-found")
    one.plugin.send_signal(signal.SIGTERM)
    one.plugin.wait(harness.PATIENCE)
    print(one.log.read_text())


def nodes(cluster: Cluster, pod: str) -> set[str]:
    """The capabilities that its container sees."""
    return set(until(lambda: cluster.kubectl("logs", pod).split(), f"{pod} has said what it sees"))


def test_pods_get_slices_of_their_own_and_the_next_one_waits(node: Node, cluster: Cluster) -> None:
    for pod in "abc":
        cluster.create(pod, SMALL, "ls /dev/nvidia-caps; exec sleep 3600")
    until(lambda: sum(map(cluster.runs, "abc")) == 2, "two of them run", 60, 0.2)
    running = [pod for pod in "abc" if cluster.runs(pod)]
    waits, = set("abc") - set(running)
    seen = [nodes(cluster, pod) for pod in running]
    assert [len(one) for one in seen] == [2, 2] and not seen[0] & seen[1], "its own two, and no others"
    assert set(node.holders()) == {f"default/{pod}/main" for pod in running}
    until(lambda: f"Insufficient {SMALL}" in str(cluster.get("pod", waits)), "the third waits", 60, 0.2)
    cluster.delete(running[0])
    until(lambda: cluster.runs(waits), "it gets the slice that is free", 60, 0.2)
    assert nodes(cluster, waits) == seen[0]


def test_no_pod_is_lost_when_somebody_is_killed(node: Node, cluster: Cluster) -> None:
    cluster.create("a", SMALL)
    until(lambda: cluster.runs("a"), "it runs", 60, 0.2)
    had = node.holders()

    node.kill()
    until(lambda: cluster.offers(SMALL) == 0, "nobody new while the plugin is away", 60, 0.2)
    node.start()
    until(lambda: cluster.offers(SMALL) == 2, "it is back", 60, 0.2)

    before = node.registrations()
    cluster.restart("kubelet")
    node.box.divvy.kill()
    node.box.divvy.start()
    # Until then the node still offers two, and the new kubelet refuses pods: it knows no plugin yet.
    until(lambda: node.registrations() > before, "the new kubelet knows the plugin", 60)
    cluster.create("b", SMALL)
    until(lambda: cluster.runs("b"), "a new one gets the other slice", 60, 0.2)
    assert cluster.get("pod", "a")["containerStatuses"][0]["restartCount"] == 0 and cluster.runs("a")
    assert had.items() < node.holders().items() and len(set(node.holders().values())) == 2


def test_a_container_that_starts_again_keeps_its_slice(node: Node, cluster: Cluster) -> None:
    cluster.create("a", SMALL, "ls /dev/nvidia-caps; sleep 1")
    until(lambda: cluster.get("pod", "a").get("containerStatuses", [{}])[0].get("restartCount", 0) > 0, "again", 60, 0.2)
    assert len(node.holders()) == 1
    assert len(nodes(cluster, "a")) == 2


def test_single_offers_slices_as_cards(node: Node, cluster: Cluster) -> None:
    node.kill()
    node.options = *node.options, "--mig-strategy=single"
    node.start()
    until(lambda: (cluster.offers(CARD), cluster.offers(SMALL)) == (2, 0), "both under the name of cards", 60, 0.2)
    cluster.create("a", CARD, "ls /dev/nvidia-caps; exec sleep 3600")
    until(lambda: cluster.runs("a"), "it runs", 60, 0.2)
    assert len(nodes(cluster, "a")) == 2, "those of one slice"
    assert set(node.holders()) == {"default/a/main"}


def test_a_lost_card_gets_no_pods_until_it_is_back(node: Node, cluster: Cluster) -> None:
    cluster.create("a", SMALL)
    until(lambda: cluster.runs("a"), "it runs", 60, 0.2)
    node.box.machine.sim("fault", "0", "lost")
    until(lambda: cluster.offers(SMALL) == 0, "the node offers none of its slices", 60, 0.2)
    cluster.create("b", SMALL)
    until(lambda: f"Insufficient {SMALL}" in str(cluster.get("pod", "b")), "a new one waits", 60, 0.2)
    node.box.machine.sim("fault", "0", "none")
    until(lambda: cluster.runs("b"), "it gets the other slice", 60, 0.2)
    assert cluster.get("pod", "a")["containerStatuses"][0]["restartCount"] == 0 and cluster.runs("a")


def test_a_second_plugin_follows_when_the_first_has_ended(node: Node, cluster: Cluster) -> None:
    first = node.plugin
    node.start()
    assert node.plugin.wait(harness.PATIENCE) == 1, "there is one already"
    cluster.create("a", SMALL)
    until(lambda: cluster.runs("a"), "the first serves on", 60, 0.2)
    first.terminate()
    first.wait(harness.PATIENCE)
    until(lambda: cluster.offers(SMALL) == 0, "the scheduler knows that the first has gone", 60, 0.2)
    node.start()
    cluster.create("b", SMALL)
    until(lambda: cluster.runs("b"), "the second serves", 60, 0.2)
    assert cluster.runs("a") and len(set(node.holders().values())) == 2


def test_a_pod_waits_for_the_processes_of_the_last_one(node: Node, cluster: Cluster) -> None:
    for pod in "ab":
        cluster.create(pod, SMALL)
    until(lambda: all(map(cluster.runs, "ab")), "both slices are taken", 60, 0.2)
    slice = node.holders()["default/a/main"]
    env = {**node.box.divvy.env, "CUDA_VISIBLE_DEVICES": slice}
    with subprocess.Popen([harness.PROGRAMS / "divvy-probe", "--mem", "1G", "--seconds", "600"], env=env,
                          stdout=subprocess.DEVNULL) as process:
        until(lambda: node.box.divvy.json("gpus")["cards"][0]["processes"], "it computes")
        cluster.delete("a")
        cluster.create("c", SMALL)
        until(lambda: "ContainerCreating" in str(cluster.get("pod", "c")), "the kubelet has taken it up", 60, 0.2)
        assert node.holders()["default/a/main"] == slice and not cluster.runs("c")
        process.kill()
    until(lambda: cluster.runs("c"), "it starts by itself", 60, 0.2)
    assert node.holders()["default/c/main"] == slice


def test_sockets_that_were_wiped_are_made_again(node: Node, cluster: Cluster) -> None:
    cluster.create("a", SMALL)
    until(lambda: cluster.runs("a"), "it runs", 60, 0.2)
    path = cluster.folder / "kubelet/device-plugins/divvy-mig-1g.10gb.sock"
    path.unlink()
    until(path.exists, "it is there again")
    cluster.create("b", SMALL)
    until(lambda: cluster.runs("b"), "pods go on", 60, 0.2)
    assert cluster.runs("a") and len(set(node.holders().values())) == 2


def test_a_new_slice_goes_to_who_waits(node: Node, cluster: Cluster) -> None:
    for pod in "abc":
        cluster.create(pod, SMALL)
    until(lambda: sum(map(cluster.runs, "abc")) == 2, "two of them run", 60, 0.2)
    node.box.divvy.run("slice", "create", "--yes", "gpu0", "1g.10gb")
    until(lambda: all(map(cluster.runs, "abc")), "the third has the new one", 60, 0.2)
    assert len(set(node.holders().values())) == 3


def test_what_a_pod_has_is_not_cut_away(node: Node, cluster: Cluster) -> None:
    cluster.create("a", SMALL)
    until(lambda: cluster.runs("a"), "it runs", 60, 0.2)
    held = node.holders()["default/a/main"]
    address, = (one["address"] for one in node.box.divvy.json("gpus")["cards"][0]["slices"] if one["uuid"] == held)
    refused = node.box.divvy.run("slice", "destroy", address, check=False)
    assert refused.returncode and "default/a/main" in refused.stderr
    assert cluster.runs("a") and node.holders() == {"default/a/main": held}
