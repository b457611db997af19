"""sharers.py WAY FILE - two processes that share GPU memory, through the `driver` or through `torch`.

One counts in that memory. The other adds what it reads there to FILE, until FILE.end exists.
"""

import ctypes
import multiprocessing
import os
import sys
import time


class Handle(ctypes.Structure):
    _fields_ = [("reserved", ctypes.c_ubyte * 64)]


class ByDriver:
    def __init__(self, shared=None):
        self.cuda, self.address = ctypes.CDLL("libcuda.so.1"), ctypes.c_uint64()
        context = ctypes.c_void_p()
        self.call("cuInit", 0)
        self.call("cuDevicePrimaryCtxRetain", ctypes.byref(context), 0)
        self.call("cuCtxSetCurrent", context)
        if shared:
            self.call("cuIpcOpenMemHandle_v2", ctypes.byref(self.address), Handle.from_buffer_copy(shared), 1)
        else:
            self.call("cuMemAlloc_v2", ctypes.byref(self.address), ctypes.c_size_t(2 << 20))

    def call(self, name, *arguments):
        if code := getattr(self.cuda, name)(*arguments):
            raise RuntimeError(f"{name} failed with CUDA error {code}")

    def share(self):
        handle = Handle()
        self.call("cuIpcGetMemHandle", ctypes.byref(handle), self.address)
        return bytes(handle)

    def write(self, number):
        self.call("cuMemcpyHtoD_v2", self.address, ctypes.byref(ctypes.c_int64(number)), ctypes.c_size_t(8))
        self.call("cuCtxSynchronize")

    def read(self):
        number = ctypes.c_int64()
        self.call("cuMemcpyDtoH_v2", ctypes.byref(number), self.address, ctypes.c_size_t(8))
        return number.value


class ByTorch:
    def __init__(self, shared=None):
        import torch.multiprocessing

        self.torch, self.tensor = torch, torch.zeros(1, dtype=torch.int64, device="cuda") if shared is None else shared

    def share(self):
        return self.tensor

    def write(self, number):
        self.tensor.fill_(number)
        self.torch.cuda.synchronize()

    def read(self):
        return self.tensor.item()


WAYS = {"driver": ByDriver, "torch": ByTorch}


def read_numbers(way, shared, pipe):
    memory = WAYS[way](shared)
    while pipe.recv():
        pipe.send(memory.read())


def main(way, path):
    memory, context = WAYS[way](), multiprocessing.get_context("spawn")
    pipe, other_end = context.Pipe()
    reader = context.Process(target=read_numbers, args=(way, memory.share(), other_end))
    reader.start()
    other_end.close()
    number = 0
    with open(path, "w", buffering=1) as results:
        while not os.path.exists(f"{path}.end"):
            number += 1
            memory.write(number)
            pipe.send(True)
            print(pipe.recv(), file=results)
            time.sleep(0.05)
    pipe.send(False)
    reader.join()
    return reader.exitcode


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
