"""hold_tensors.py FRAMEWORK - puts 5 GiB of tensors on the GPU, and keeps them until the file `end` exists."""

import sys
import time
from pathlib import Path

TENSORS = 20
FLOATS = 64 << 20


def with_tensorflow():
    import tensorflow as tf

    tf.config.set_soft_device_placement(False)
    with tf.device("/GPU:0"):
        tensors = [tf.fill([FLOATS], float(i)) for i in range(TENSORS)]
    return tensors, tf.config.experimental.get_memory_info("GPU:0")["current"]


def with_jax():
    import jax
    from jax._src import hardware_utils

    # JAX looks for a device node, and the simulated ones are not in /dev.
    hardware_utils.has_visible_nvidia_gpu = lambda: True
    (device,) = jax.devices("cuda")
    tensors = [jax.numpy.full(FLOATS, float(i)).block_until_ready() for i in range(TENSORS)]
    return tensors, device.memory_stats()["bytes_in_use"]


tensors, used = {"tensorflow": with_tensorflow, "jax": with_jax}[sys.argv[1]]()
Path("allocated").touch()
while not Path("end").exists():
    time.sleep(0.1)
print(f"finished with {used >> 30} GiB")
