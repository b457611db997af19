"""plugin_node.py - the device plugin on the node of a real cluster."""
import subprocess

import harness
from cluster import Cluster

PLUGIN = harness.BUILD / "plugins/kubernetes/divvy-device-plugin"
CARD, SMALL = "nvidia.com/gpu", "nvidia.com/mig-1g.10gb"


class Node:
    """A simulated card in two slices, divvyd, and the plugin."""

    def __init__(self, box: harness.Box, cluster: Cluster, *options: str) -> None:
        self.box, self.cluster, self.options = box, cluster, options
        box.machine.up("a100-80gb:1")
        box.divvy.configure(f"cdi: {cluster.folder}/cdi/divvy.json\n")
        box.divvy.start()
        box.divvy.run("pool", "gpu0", "kubernetes")
        for _ in range(2):
            box.divvy.run("slice", "create", "--yes", "gpu0", "1g.10gb")
        self.log = box.folder / "plugin.log"
        self.start()

    def start(self) -> None:
        with open(self.log, "ab") as log:
            self.plugin = subprocess.Popen([PLUGIN, "--kubelet", self.cluster.folder / "kubelet", "--verbose", *self.options],
                                           env=self.box.divvy.env, stdout=log, stderr=log)

    def kill(self) -> None:
        self.plugin.kill()
        self.plugin.wait()

    def restart_with(self, option: str) -> None:
        """Stops the plugin gracefully, because the kubelet rejects the pods that arrive just after a kill."""
        self.plugin.terminate()
        self.plugin.wait(harness.PATIENCE)
        self.options = *self.options, option
        self.start()

    def registrations(self) -> int:
        return self.log.read_text().count(f"{SMALL} is registered with the kubelet")

    def holders(self) -> dict[str, str]:
        return {lease["holder"]["name"]: lease["parts"][0]["uuid"]
                for lease in self.box.divvy.json("lease")["leases"]}
