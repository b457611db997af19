"""The device plugin and the cluster's pods: large backlogs, init containers, and requests that cannot be met."""
import pathlib

from harness import until
from test_recut import PODS, divvy, kubelet, node, plugin, pytestmark, wait_for_slice  # noqa: F401  fixtures

HALF = "nvidia.com/mig-3g.40gb"


def restart(program, *options):
    program.stop()
    program.options = *program.options, *options
    program.start()


def peak_kib(pid):
    """Peak resident memory of a process and its children."""
    proc = pathlib.Path(f"/proc/{pid}")
    own = int((proc / "status").read_text().split("VmHWM:")[1].split()[0])
    return own + sum(map(peak_kib, (proc / f"task/{pid}/children").read_text().split()))


def test_unrelated_pending_pods_take_no_memory(plugin, kubelet, node):  # noqa: F811
    class Shared(dict):
        def __deepcopy__(self, _):
            return self

    spec = Shared(containers=[{"env": [{"name": f"OPTION_{i}", "value": '"}]\\'} for i in range(350)]}])
    for i in range(5000):
        node.api.put(PODS, f"batch-{i}", spec=spec, status={"phase": "Pending"})
    wait_for_slice(node, "listed-last", HALF)
    restart(plugin, "--cut-after=1")
    until(lambda: kubelet.counts(HALF) == (1, 1), "a slice for the last pod of the list")
    with node.api.changed:
        for i in range(1500):
            node.api.put(PODS, f"burst-{i}", spec=spec, status={"phase": "Pending"})
        wait_for_slice(node, "watched-last", HALF)
    until(lambda: kubelet.counts(HALF) == (2, 2), "a slice for the last pod of the burst")
    peak = peak_kib(plugin.process.pid)
    print("peak KiB:", peak)
    assert peak < 32 << 10, "half of the manifest's limit"
