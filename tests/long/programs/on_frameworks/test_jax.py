"""JAX preallocates at its start, and must stay within its share. Sizes are in MiB."""
import json

import pytest

import frameworks
import shim_jobs
from frameworks import MIB

PROGRAM = """
import json, os, subprocess
import jax
from jax._src import hardware_utils
# JAX looks for a device node, and the simulated ones are not in /dev.
hardware_utils.has_visible_nvidia_gpu = lambda: True
(device,) = jax.devices("cuda")
result = jax.jit(lambda x: jax.numpy.tanh(x) + 1)(jax.numpy.ones(1024)).block_until_ready()
try:
    jax.numpy.zeros(4 << 30, "uint8").block_until_ready()
    refusal = None
except Exception as error:
    refusal = str(error)
status = json.loads(subprocess.run(["divvy-sim", "status", "--json"], stdout=subprocess.PIPE, check=True).stdout)
print(json.dumps({"platform": result.device.platform, "pool": device.memory_stats()["bytes_limit"], "refusal": refusal,
                  "held": sum(process["memory_bytes"] for process in status["cards"][0]["processes"])}))
"""


@pytest.mark.parametrize("shim", ["on", "off"])
def test_it_preallocates_three_quarters_of_its_share(box, python, shim):
    """Without the shim it sees the whole GPU, and follows the fraction that Divvy sets."""
    divvy = shim_jobs.serve(box, "rtx4090", *frameworks.DRIVER, sharing=f"shim: {shim}")
    done = divvy.run("run", "--gpu-mem", "4G", "--env", "JAX_SKIP_CUDA_CONSTRAINTS_CHECK=1", "--",
                     *python, "-c", PROGRAM, timeout=600)
    seen = json.loads(done.stdout)
    assert seen["platform"] == "gpu" and "RESOURCE_EXHAUSTED" in seen["refusal"]
    assert 2900 <= seen["pool"] // MIB <= 3072 and seen["pool"] < seen["held"] <= 4096 * MIB
