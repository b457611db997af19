"""dra_process.py - divvy-dra-driver beside a stub kubelet and a stub API server."""

import collections.abc
import contextlib
import subprocess

import claims
import harness

DRIVER = harness.BUILD / "plugins/kubernetes/dra/divvy-dra-driver"


@contextlib.contextmanager
def running_driver(box: harness.Box, api: claims.GatedApi) -> collections.abc.Iterator[claims.Claims]:
    log, node_side = box.folder / "driver.log", claims.Claims(box.folder / "kubelet", api)
    with open(log, "ab") as out:
        driver = subprocess.Popen(
            [DRIVER, "--kubelet", node_side.folder, "--api-server", api.url, "--node", "n1"],
            env=box.divvy.env,
            stdout=out,
            stderr=out,
        )
    try:
        harness.until(node_side.finds, "the driver serves")
        node_side.register()
        yield node_side
    finally:
        driver.kill()
        driver.wait()
        print(log.read_text())
