"""The CUDA shim's memory limit: across processes, while it changes, and after kill -9."""
import fcntl
import os
import random
import signal
import time

import pytest

import host
import shim
from shim import CONTEXT, MIB, OUT_OF_MEMORY, Struct

AVAILABLE = 1024 * MIB - CONTEXT


@pytest.mark.smoke
def test_processes_share_one_limit(any_holder):
    first, second = any_holder.start().create_context(), any_holder.start().create_context()
    assert first.new("cuDeviceTotalMem_v2", 0) == 1024 * MIB
    assert first.allocate(512 * MIB) == 0
    block = first.new("cuMemAlloc_v2", 256 * MIB)
    assert first.memory() == second.memory() == (0, 1024 * MIB)
    assert first.allocate(1) == second.allocate(1) == OUT_OF_MEMORY
    assert any_holder.usage() == {first.pid: CONTEXT + 768 * MIB, second.pid: CONTEXT}
    assert first.cuMemFree_v2(block) == 0
    assert second.allocate(256 * MIB) == 0
    assert first.kill() == ""


def test_the_32_bit_functions_report_the_limit(holder):
    client = holder.start().create_context()
    free, total = Struct("I"), Struct("I")
    assert client.cuMemGetInfo(free, total) == 0
    assert (free.value, total.value, client.new("cuDeviceTotalMem", 0)) == (AVAILABLE, 1024 * MIB, 1024 * MIB)


def test_gpus_are_found_by_uuid_and_others_are_not_limited(machine, uuids):
    env = {**machine.env, "CUDA_VISIBLE_DEVICES": "1,0"}
    with shim.Holder(machine.folder.parent, env, uuids[:1]) as holder:
        client = holder.start().create_context(0)
        assert client.allocate(2048 * MIB) == 0 and client.memory()[1] > 2048 * MIB
        assert client.create_context(1).allocate(2048 * MIB) == OUT_OF_MEMORY


def test_limits_change_under_a_running_process(holder):
    client = holder.start().create_context()
    holder.set_limits(512 * MIB, ceiling=2048 * MIB)
    assert client.memory() == (512 * MIB - CONTEXT, 512 * MIB)
    borrowed = client.new("cuMemAlloc_v2", 2048 * MIB - CONTEXT)
    assert client.memory() == (0, 2048 * MIB) and client.allocate(1) == OUT_OF_MEMORY
    holder.set_limits(512 * MIB)
    assert client.cuMemFree_v2(borrowed) == 0
    assert client.allocate(512 * MIB) == OUT_OF_MEMORY
    holder.set_limits(512 * MIB, flags=shim.DRIVER_ENFORCES)
    assert client.allocate(512 * MIB) == 0 and client.memory() == (0, 512 * MIB + CONTEXT)


@pytest.mark.parametrize("setting, total", [
    ("PYTORCH_CUDA_ALLOC_CONF=max_split_size_mb:64,expandable_segments:True", 4096 * MIB),
    ("PYTORCH_ALLOC_CONF=expandable_segments: True", 4096 * MIB), ("PYTORCH_ALLOC_CONF=expandable_segments:False", 512 * MIB)])
def test_expandable_segments_get_addresses_for_all_that_may_be_borrowed(holder, setting, total):
    holder.set_limits(512 * MIB, ceiling=4096 * MIB)
    client = holder.start("env", setting).create_context()
    assert (client.new("cuDeviceTotalMem_v2", 0), client.memory()[1]) == (total, 512 * MIB)
    assert client.allocate(1024 * MIB) == 0
    assert client.new("cuDeviceTotalMem_v2", 0) == max(total, 1024 * MIB + CONTEXT)


def test_a_refusal_by_the_driver_is_not_charged(holder):
    holder.set_limits(1 << 40)
    client = holder.start().create_context()
    assert client.memory()[1] < 24 << 30
    assert [client.allocate(size) for size in (100 << 30, 2**63, 2**64 - 1)] == [OUT_OF_MEMORY] * 3
    assert holder.used() == CONTEXT


def test_unused_parts_of_pages_are_charged(holder):
    client = holder.start().create_context()
    assert client.allocate(MIB + 1) == client.allocate(1) == 0
    assert holder.used() == CONTEXT + 2 * MIB + 512
    assert client.memory()[0] == AVAILABLE - 4 * MIB


@pytest.mark.sampled
def test_racing_processes_get_exactly_the_limit(any_holder):
    any_holder.set_limits(1024 * MIB + 8 * CONTEXT)
    clients = [any_holder.start().create_context() for _ in range(8)]
    path = any_holder.root.parent / "barrier"
    for size, count in [(MIB, 1024), (400 * MIB, 2)] * (50 if host.FULL else 3):
        with open(path, "w") as barrier:
            fcntl.flock(barrier, fcntl.LOCK_EX)
            for client in clients:
                client.send("test_fill", size, shim.text(path))
        assert sum(client.receive() for client in clients) == count
        assert [client.test_free_blocks() for client in clients] == [0] * 8


def test_racing_threads_get_exactly_the_limit(any_holder):
    client = any_holder.start().create_context()
    assert client.test_fill_in_threads(2 * MIB, client.context) == AVAILABLE // (2 * MIB)
    assert client.test_free_blocks() == 0 and any_holder.used() == CONTEXT


def test_a_killed_process_frees_its_memory_at_once(any_holder):
    victim, survivor = any_holder.start().create_context(), any_holder.start().create_context()
    assert victim.allocate(AVAILABLE - CONTEXT) == 0
    os.kill(victim.pid, signal.SIGSTOP)
    assert survivor.allocate(1) == OUT_OF_MEMORY
    victim.kill()
    assert survivor.allocate(AVAILABLE) == 0


@pytest.mark.sampled
def test_random_kills_never_cost_the_survivors_memory(holder):
    """The limit has room for exactly six processes, so anything that a victim leaves makes an allocation fail."""
    def start():
        client = holder.start().create_context()
        client.send("test_churn", 100 * MIB)
        return client

    holder.set_limits(6 * (CONTEXT + 100 * MIB))
    choose, end = random.Random(1), time.monotonic() + (60 if host.FULL else 0.3)
    clients = [start() for _ in range(6)]
    while time.monotonic() < end:
        clients.pop(choose.randrange(1, 6)).kill()
        clients.append(start())
    for client in clients:
        client.send("test_free_blocks")
    assert [(client.receive(), client.receive()) for client in clients] == [(0, 0)] * 6
    assert holder.usage() == {client.pid: CONTEXT for client in clients}
    for client in clients:
        client.kill()
    assert holder.start().create_context().memory()[0] == 6 * (CONTEXT + 100 * MIB) - CONTEXT


def test_the_limit_holds_across_pid_namespaces(holder):
    host.require("PID namespaces")
    first, second = (holder.start("unshare", "--pid", "--fork", "--kill-child").create_context() for _ in range(2))
    assert first.pid == second.pid == 1
    assert first.allocate(second.memory()[0]) == 0 and second.allocate(1) == OUT_OF_MEMORY
    assert len(holder.usage()) == 2
    first.kill()
    assert second.allocate(AVAILABLE) == 0


@pytest.mark.parametrize("file", ["ledger", "limits"])
def test_a_damaged_file_makes_cuda_unavailable(holder, file):
    os.truncate(holder.path / holder.uuids[0] / file, 0)
    client = holder.start()
    assert client.cuInit(0) == client.cuCtxCreate_v2(Struct(), 0, 0) == shim.UNAVAILABLE
    line, = client.kill().splitlines()
    assert line.startswith("divvy: CUDA is not available") and line.endswith("damaged or has an unknown format")


def test_garbage_in_unused_slots_is_ignored(holder):
    ledger = holder.path / holder.uuids[0] / "ledger"
    ledger.write_bytes(b"\xff" * ledger.stat().st_size)
    client = holder.start().create_context()
    assert client.allocate(AVAILABLE) == 0 and client.allocate(1) == OUT_OF_MEMORY
