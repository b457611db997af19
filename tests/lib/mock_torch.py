"""mock_torch.py - install() makes this file the module torch.cuda, with an allocator that caches as PyTorch's does.

Its blocks are on the simulated GPU if the process has one. Sizes of step() are in MiB.
"""
import ctypes
import os
import pathlib
import threading
import time

MIB = 1 << 20
calls, queued, blocks = [], [], {}
live = peak = most = 0
device = 0  # the one that has the memory
mutex = threading.RLock()
driver = context = None
hook_threads = set()


def install(folder):
    (folder / "torch").mkdir()
    (folder / "torch/__init__.py").write_text("from . import cuda, version\n")
    (folder / "torch/version.py").touch()
    (folder / "torch/cuda.py").write_text(pathlib.Path(__file__).read_text())
    (folder / "torch/distributed.py").write_text("world = None\ndef is_initialized():\n    return bool(world)\n")
    (folder / "torch/accelerator.py").write_text("class Graph:\n    def capture_begin(self):\n        pass\n")


class CUDAGraph:
    def capture_begin(self, pool=None):
        return pool


class CUDAPluggableAllocator:
    def __init__(self, path):
        self.path = path


def _lazy_call(function):
    queued.append(function)


def device_count():
    return device + 1


def set_device(number):
    calls.append(f"set_device {number}")


def memory_stats_as_nested_dict(number):
    calls.append("stats")
    with mutex:
        own = number == device
        return {"allocated_bytes": {"all": {"current": own * live, "peak": own * peak}},
                "reserved_bytes": {"all": {"current": own * sum(blocks), "peak": own * most}}}


def empty_cache():
    with mutex:
        calls.append("empty_cache")
        for block in [blocks.pop(size) for size in list(blocks) if size != live]:
            if driver:
                driver.cuCtxSetCurrent(context)
                driver.cuMemFree_v2(block)


def threads():
    """_thread._count() would omit one that has not run yet."""
    return set(os.listdir("/proc/self/task"))


def init():
    global driver, context
    if "DIVVY_JOB_ID" in os.environ:
        driver, context = ctypes.CDLL("libcuda.so.1"), ctypes.c_void_p()
        assert not (driver.cuInit(0) or driver.cuDevicePrimaryCtxRetain(ctypes.byref(context), 0))
        driver.cuCtxSetCurrent(context)
    before = threads()
    for function in queued:
        function()
    hook_threads.update(threads() - before)


def step(mib):
    """A batch of a new size does not fit any cached block."""
    global live, peak, most
    with mutex:
        live, block = 0, ctypes.c_ulonglong()
        if driver and driver.cuMemAlloc_v2(ctypes.byref(block), ctypes.c_size_t(mib * MIB)):
            empty_cache()
            assert not driver.cuMemAlloc_v2(ctypes.byref(block), ctypes.c_size_t(mib * MIB)), "CUDA out of memory."
        live = mib * MIB
        blocks[live] = block
        peak, most = max(peak, live), max(most, sum(blocks))


def wait(condition):
    """The test's own time limit ends it."""
    while not condition():
        time.sleep(0.01)


def wait_for_checks():
    """Returns when the hook has looked at the present state, or its thread has ended."""
    before = calls.count("stats")
    wait(lambda: calls.count("stats") > before + 2 * device_count() or not hook_threads & threads())
