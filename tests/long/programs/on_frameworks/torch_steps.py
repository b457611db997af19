"""torch_steps.py - a PyTorch program for test_pytorch.py. Sizes are in MiB.

Each line of its input is a JSON list of a function and its arguments. It answers with a line of JSON.
"""
import atexit
import json
import os
import signal
import sys

import torch
from torch import nn

MIB = 1 << 20
WIDTH = 256
held = []


def job():
    return int(os.environ["DIVVY_JOB_ID"])


def sizes():
    free, total = torch.cuda.mem_get_info()
    return {"free": free // MIB, "total": total // MIB, "allocated": torch.cuda.memory_allocated() // MIB,
            "allocator": torch.cuda.get_allocator_backend(), "name": torch.cuda.get_device_name(),
            "expandable": expandable()}


def expandable():
    return torch.cuda.get_allocator_backend() == "native" and any(
        segment["is_expandable"] for segment in torch.cuda.memory_snapshot())


def fill(most=1 << 20, each=128):
    """Allocates until it holds `most` or is out of memory; returns what it holds."""
    try:
        while len(held) * each < most:
            held.append(torch.empty(each * MIB, dtype=torch.uint8, device="cuda"))
    except torch.OutOfMemoryError:
        pass
    return len(held) * each


def release():
    held.clear()
    torch.cuda.synchronize()
    torch.cuda.empty_cache()
    return sizes()


def drop():
    """The memory stays in PyTorch's cache, until SIGUSR1."""
    signal.signal(signal.SIGUSR1, lambda *_: torch.cuda.empty_cache())
    held.clear()


def new_model():
    layer = nn.TransformerEncoderLayer(WIDTH, 4, WIDTH, batch_first=True)
    return nn.TransformerEncoder(layer, 2).cuda()


def train(model=None):
    model = model or new_model()
    optimizer = torch.optim.AdamW(model.parameters())
    for _ in range(2):
        optimizer.zero_grad()
        loss = model(torch.randn(8, 16, WIDTH, device="cuda")).square().mean()
        loss.backward()
        optimizer.step()
        loss.item()
    return {"updated": len(optimizer.state), "parameters": len(list(model.parameters()))}


def sort():
    """Sorting uses CUB, which selects its kernels by their architecture."""
    return len(torch.ones(100000, device="cuda").sort().values)


def replay(layers, each, times):
    """Captures layers that each need a temporary, and returns the GPU time of the replays in microseconds."""
    graph = torch.cuda.CUDAGraph()
    source = torch.empty(each * MIB, dtype=torch.uint8, device="cuda")
    with torch.cuda.graph(graph):
        for _ in range(layers):
            temporary = source + 1
            del temporary
    start, end = torch.cuda.Event(enable_timing=True), torch.cuda.Event(enable_timing=True)
    start.record()
    for _ in range(times):
        graph.replay()
    end.record()
    end.synchronize()
    return round(start.elapsed_time(end) * 1000)


def runs_ahead(kernels):
    """Queues a step. Returns whether half of it is still queued when the CPU could prepare the next one."""
    values, half = torch.empty(1024, device="cuda"), torch.cuda.Event()
    for number in range(kernels):
        values += 1
        if number == kernels // 2:
            half.record()
    ahead = not half.query()
    torch.cuda.synchronize()
    return ahead


class Numbers(torch.utils.data.Dataset):
    def __len__(self):
        return 32

    def __getitem__(self, index):
        return torch.tensor([index, os.getpid()])


def load(workers):
    """Copies each batch to the GPU and back."""
    loader = torch.utils.data.DataLoader(Numbers(), batch_size=4, num_workers=workers, pin_memory=True,
                                         multiprocessing_context="fork")
    rows, pinned = [], True
    for batch in loader:
        pinned &= batch.is_pinned()
        rows += batch.cuda(non_blocking=True).cpu().tolist()
    return {"numbers": [row[0] for row in rows], "workers": len({row[1] for row in rows} - {os.getpid()}),
            "pinned": pinned}


def rank():
    """One rank of torchrun. Gloo reduces a GPU's tensors in host memory, so its sums are real."""
    torch.cuda.set_device(int(os.environ["LOCAL_RANK"]))
    torch.distributed.init_process_group("gloo")
    total = torch.tensor([torch.distributed.get_rank() + 1.0]).cuda()
    torch.distributed.all_reduce(total)
    result = train(model=nn.parallel.DistributedDataParallel(new_model()))
    torch.distributed.destroy_process_group()
    atexit.register(os._exit, 0)  # A thread of Gloo can still abort the process while Python shuts down.
    properties = torch.cuda.get_device_properties(torch.cuda.current_device())
    return {**result, "sum": total.item(), "uuid": f"GPU-{properties.uuid}"}


if __name__ == "__main__":
    for line in sys.argv[1:] or sys.stdin:
        name, *arguments = json.loads(line)
        os.write(1, f"{json.dumps(globals()[name](*arguments))}\n".encode())
