"""pool_program.py FRAMEWORK - takes GPU memory as that framework does, for data that fits a share of 7G."""
import ctypes
import os
import sys
import time
from pathlib import Path

MIB = 1 << 20
cuda = ctypes.CDLL("libcuda.so.1")


def allocate(size):
    assert not cuda.cuMemAlloc_v2(ctypes.byref(ctypes.c_ulonglong()), ctypes.c_size_t(size)), "CUDA out of memory"


def free_and_total():
    free, total = ctypes.c_size_t(), ctypes.c_size_t()
    cuda.cuMemGetInfo_v2(ctypes.byref(free), ctypes.byref(total))
    return free.value, total.value


def meet(stage, count):
    """Waits until so many processes have reached the stage."""
    Path(f"{stage}.{os.getpid()}").touch()
    while len(list(Path().glob(f"{stage}.*"))) < count:
        time.sleep(0.05)


def tensorflow():
    """Each region of the pool is twice the last. The first run lasts until it is killed."""
    for mib in 256, 512, 1024, 2048, 4096:
        allocate(mib * MIB)
    meet("training", 2)


def jax():
    """The fraction is also the limit of the pool."""
    pool = int(free_and_total()[1] * float(os.getenv("XLA_PYTHON_CLIENT_MEM_FRACTION", 0.75)))
    if pool < 5632 * MIB:
        sys.exit("RESOURCE_EXHAUSTED: Out of memory")
    allocate(pool)


def vllm():
    """Each of three tasks counts all the memory that the GPU loses while its model loads."""
    before, total = free_and_total()
    meet("started", 3)
    allocate(3072 * MIB)
    meet("loaded", 3)
    used = before - free_and_total()[0]
    meet("measured", 3)
    if used >= total * float(os.getenv("DIVVY_GPU_MEM_FRACTION", 0.9)):
        sys.exit("ValueError: No available memory for the cache blocks.")


if __name__ == "__main__":
    context = ctypes.c_void_p()
    assert not (cuda.cuInit(0) or cuda.cuDevicePrimaryCtxRetain(ctypes.byref(context), 0) or cuda.cuCtxSetCurrent(context))
    {"tensorflow": tensorflow, "jax": jax, "vllm": vllm}[sys.argv[1]]()
    print("finished")
