"""The simulated cuCheckpointProcess functions, and divvy-probe's pattern across them."""

import json
import os
import pathlib
import re
import select
import signal
import subprocess
import sys

import pytest

import harness
import shim
from harness import until
from shim import CONTEXT, MIB, Struct
from sim_client import CLIENT, ask, nvml

GIB = 1 << 30
RUNNING, LOCKED, CHECKPOINTED, FAILED = range(4)
NO_ROOM, NO_CUDA, SYSTEM, WRONG_STATE, NOT_READY, REFUSED, UNKNOWN = 2, 3, 304, 401, 600, 801, 999
CYCLE = ["Lock", "Checkpoint", "Restore", "Unlock"]


class Caller(shim.Client):
    def begin(self, name, target, timeout_ms=0):
        self.send(f"cuCheckpointProcess{name}", target.pid, Struct("I60x", timeout_ms))

    def steps(self, target, *names, timeout_ms=0):
        return [self.begin(name, target, timeout_ms) or self.receive() for name in names]

    def state(self, target):
        state = Struct("i", -1)
        assert self.cuCheckpointProcessGetState(target.pid, state) == 0
        return state.value


class Bench:
    """Starts CUDA programs on gpu0 of a machine."""

    def __init__(self, machine):
        self.machine = machine

    def client(self):
        client = Caller([shim.HELPERS / "shim_client", "symbol"], self.machine.env)
        self.machine.programs.append(client.process)
        return client

    def caller(self):
        caller = self.client()
        assert caller.cuInit(0) == 0
        return caller

    def probe(self, *options, **env):
        pipes = dict.fromkeys(["stdin", "stdout", "stderr"], subprocess.PIPE)
        command = [harness.PROGRAMS / "divvy-probe", "--pattern", *options]
        process = subprocess.Popen(command, env={**self.machine.env, **env}, text=True, **pipes)
        self.machine.programs.append(process)
        process.first_line = process.stdout.readline()  # it has written the pattern
        return process

    def target(self, *options, **env):
        process = self.probe("--quiet", "--until-eof", *options, **env)
        assert process.first_line == "ready\n", process.stderr.read()
        return process

    def fault(self, *words):
        self.machine.sim("fault", "gpu0", *words)

    def used(self):
        return {p["pid"]: p["memory_bytes"] for p in self.machine.status()["cards"][0]["processes"]}


@pytest.fixture
def bench(box):
    return Bench(box.machine.up("--driver", "580.95.05", "--with", "holders", "h100-80gb-sxm:2"))


def finish(probe):
    probe.communicate(timeout=harness.PATIENCE)
    return probe.returncode


def rss(process):
    return int(re.search(r"Rss: +(\d+)", pathlib.Path(f"/proc/{process.pid}/smaps_rollup").read_text())[1]) << 10


def nodes(process):
    links = (os.path.realpath(fd) for fd in pathlib.Path(f"/proc/{process.pid}/fd").iterdir())
    return sorted(link for link in links if "/dev/nvidia" in link)


def is_blocked(client):
    return not select.select([client.process.stdout], [], [], 0.1)[0]


@pytest.mark.smoke
def test_a_cycle_moves_the_memory_to_ram_and_back(bench):
    bench.fault("checkpoint-ram:2")
    target, caller = bench.target("--mem", "40G"), bench.caller()
    used, opened, resident = bench.used(), nodes(target), rss(target)
    assert used == {target.pid: 40 * GIB + CONTEXT} and opened
    for _ in range(2):
        assert caller.steps(target, "Lock") == [0] and caller.state(target) == LOCKED
        assert caller.steps(target, "Checkpoint") == [0] and caller.state(target) == CHECKPOINTED
        assert bench.used() == {} and nodes(target) == []
        grown = rss(target)
        assert 79 * MIB < grown - resident < 120 * MIB
        assert caller.steps(target, "Restore") == [0] and caller.state(target) == LOCKED
        assert bench.used() == used and nodes(target) == opened and rss(target) < grown - 70 * MIB
        assert caller.steps(target, "Unlock") == [0] and caller.state(target) == RUNNING
    assert finish(target) == 0


def test_a_checkpointed_process_has_no_load(bench):
    def load():
        return ask(bench.machine, "[nvml.nvmlDeviceGetUtilizationRates(gpus[0], out), out.raw[0]]")[1]

    busy, caller = bench.probe("--load", "100", "--seconds", "600"), bench.caller()
    until(load, "it has a load")
    assert caller.steps(busy, "Lock", "Checkpoint") == [0, 0] and load() == 0
    assert caller.steps(busy, "Restore", "Unlock") == [0, 0]
    until(load, "it works again")


@pytest.mark.slow
def test_the_probe_runs_all_its_steps_across_a_cycle(bench):
    caller = bench.caller()
    target = bench.probe("--steps", "25", "--kernel-us", "40000", "--report")
    assert caller.steps(target, *CYCLE) == [0] * 4
    assert json.loads(target.stdout.read().splitlines()[-1])["kernels"] == 25 and finish(target) == 0


def test_the_targets_calls_block_until_the_unlock(bench):
    target, caller = bench.client().create_context(), bench.caller()
    assert caller.steps(target, "Lock") == [0]
    target.send("cuMemAlloc_v2", Struct(), GIB)
    for name in CYCLE[1:]:
        assert is_blocked(target) and caller.steps(target, name) == [0]
    assert target.receive() == 0 and bench.used() == {target.pid: GIB + CONTEXT}


def test_the_lock_waits_for_kernels_up_to_its_limit(bench):
    target, caller = bench.client().create_context(), bench.caller()
    module = target.new(
        "cuModuleLoadData", shim.text(".version 6.0 .target sm_50 .entry spin(.param .u64 duration_ns) {}")
    )
    spin = target.new("cuModuleGetFunction", module, shim.text("spin"))
    assert target.cuLaunchKernel(spin, 1, 1, 1, 1, 1, 1, 0, 0, Struct("Q", Struct("Q", 3600 * 10**9)), 0) == 0
    assert caller.steps(target, "Lock", timeout_ms=20) == [NOT_READY]
    assert caller.state(target) == RUNNING and target.allocate(MIB) == 0


def test_calls_in_the_wrong_state_change_nothing(bench):
    target, caller = bench.target(), bench.caller()
    for step, allowed in zip(CYCLE, [["Lock"], ["Checkpoint", "Unlock"], ["Restore"], ["Checkpoint", "Unlock"]]):
        wrong = [name for name in CYCLE if name not in allowed]
        assert caller.steps(target, *wrong, step) == [WRONG_STATE] * len(wrong) + [0]
    assert finish(target) == 0


def test_both_processes_need_cuda(bench):
    target, caller, plain = bench.target(), bench.caller(), bench.client()
    assert plain.steps(target, "Lock") == caller.steps(plain, "Lock") == [NO_CUDA]
    assert finish(target) == 0 and caller.steps(target, "Lock") == [NO_CUDA]
    assert caller.cuCheckpointProcessLock(0, 0) == 1 and caller.steps(caller, "Lock") == [REFUSED]


def test_a_forked_child_does_not_answer_for_its_dead_parent(bench):
    script = f"{CLIENT}import os\ncuda.cuInit(0)\nif not os.fork(): print(flush=True); os.read(0, 1)"
    with subprocess.Popen(
        [sys.executable, "-c", script], env=bench.machine.env, stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as parent:
        assert parent.stdout.readline() and parent.wait() == 0
        assert bench.caller().steps(parent, "Lock") == [NO_CUDA]


@pytest.mark.root
def test_root_is_refused_for_another_users_process(bench):
    target = bench.machine.program("theirs", user=65534)
    assert bench.caller().steps(target, "Lock") == [800]


def test_a_stopped_target_hangs_the_caller(bench):
    target, caller = bench.target(), bench.caller()
    assert caller.steps(target, "Lock", "Checkpoint") == [0, 0]
    for name in ["Restore", "Unlock", "Lock"]:
        target.send_signal(signal.SIGSTOP)
        os.waitpid(target.pid, os.WUNTRACED)
        caller.begin(name, target)
        assert is_blocked(caller)
        target.send_signal(signal.SIGCONT)
        assert caller.receive() == 0
    assert caller.steps(target, "Unlock") == [0] and finish(target) == 0


def test_the_copy_outlives_its_caller(bench):
    bench.fault("checkpoint-hangs:checkpoint")
    target, caller = bench.target("--mem", "40G"), bench.caller()
    resident = rss(target)
    assert caller.steps(target, "Lock") == [0]
    caller.begin("Checkpoint", target)
    until(lambda: rss(target) > resident + 19 * MIB, "half of it is copied")
    assert is_blocked(caller) and target.pid in bench.used()
    caller.kill()
    bench.fault("none")
    caller = bench.caller()
    assert caller.state(target) == CHECKPOINTED
    assert caller.steps(target, "Restore", "Unlock") == [0, 0] and finish(target) == 0


@pytest.mark.parametrize("step", range(4), ids=CYCLE)
def test_a_target_that_is_killed_in_a_call_leaves_nothing(bench, step):
    target, caller = bench.target("--mem", "70G"), bench.caller()
    assert caller.steps(target, *CYCLE[:step]) == [0] * step
    bench.fault("checkpoint-ms:100000" if step in (1, 2) else f"checkpoint-hangs:{CYCLE[step].lower()}")
    caller.begin(CYCLE[step], target)
    assert is_blocked(caller)
    target.kill()
    assert caller.receive() in (SYSTEM, NO_CUDA) and finish(target) == -signal.SIGKILL
    assert bench.used() == {} and finish(bench.target("--mem", "70G")) == 0


def test_a_restore_without_room_is_final(bench):
    target, caller = bench.target("--mem", "50G"), bench.caller()
    assert caller.steps(target, "Lock", "Checkpoint") == [0, 0]
    other = bench.target("--mem", "50G")
    assert caller.steps(target, "Restore") == [NO_ROOM] and finish(other) == 0
    assert caller.steps(target, "Restore", "Restore", "Unlock") == [SYSTEM, SYSTEM, WRONG_STATE]
    assert caller.state(target) == CHECKPOINTED and bench.used() == {}


@pytest.mark.parametrize("kind", ["managed", "mps", "slice"])
def test_a_refusal_lets_the_program_continue(bench, kind):
    if kind == "slice":
        nvml(bench, "mode", "0", "1")
        nvml(bench, "create", "0", "0", "-1", "0")
    env = {"DIVVY_SIM_PROCESS": kind, "CUDA_VISIBLE_DEVICES": bench.machine.status()["cards"][0]["uuid"]}
    target = bench.target(*["--managed"] * (kind == "managed"), **env)
    assert bench.caller().steps(target, "Lock", "Checkpoint", "Unlock") == [0, REFUSED, 0]
    assert finish(target) == 0


def test_mapped_memory_is_copied_until_it_is_exported(bench):
    target, caller, word = bench.client().create_context(), bench.caller(), Struct()
    handle = target.new("cuMemCreate", 2 * MIB, Struct("4i16x", 1, 1, 1, 0), 0)
    address = target.new("cuMemAddressReserve", 2 * MIB, 0, 0, 0)
    assert target.cuMemMap(address, 2 * MIB, 0, handle, 0) == target.cuMemcpyHtoD_v2(address, Struct("Q", 42), 8) == 0
    bench.fault("checkpoint-corrupts")
    assert caller.steps(target, *CYCLE) == [0] * 4
    assert target.cuMemcpyDtoH_v2(word, address, 8) == 0 and word.value == 43
    target.new("cuMemExportToShareableHandle", handle, 1, 0)
    assert caller.steps(target, "Lock", "Checkpoint", "Unlock") == [0, REFUSED, 0]


def test_drivers_before_570_lack_the_functions(machine):
    assert ask(machine, "hasattr(cuda, 'cuCheckpointProcessLock')") is False


@pytest.mark.parametrize("driver, result", [("570.86.15", SYSTEM), ("580.95.05", 0)])
def test_only_driver_580_works_without_access_to_every_gpu(box, driver, result):
    bench = Bench(box.machine.up("--driver", driver, "l4:2"))
    caller = bench.caller()
    assert caller.steps(bench.target(), *CYCLE) == [0] * 4
    (bench.machine.folder / "root/dev/nvidia1").unlink()
    assert caller.steps(bench.target(), "Lock", "Checkpoint") == [0, result]


@pytest.mark.parametrize("step, state", [*enumerate([RUNNING, FAILED, FAILED, LOCKED])], ids=CYCLE)
def test_each_call_can_be_made_to_fail(bench, step, state):
    fault = f"checkpoint-fails:{CYCLE[step].lower()}"
    bench.fault(fault)
    assert fault in bench.machine.sim("status").stdout
    target, caller = bench.target(), bench.caller()
    assert caller.steps(target, *CYCLE[: step + 1]) == [0] * step + [UNKNOWN] and caller.state(target) == state
    bench.fault("checkpoint-fails:get-state")
    assert caller.steps(target, "GetState") == [UNKNOWN]


@pytest.mark.parametrize("options", ["--until-eof", "--seconds 600", "--steps 600000", "--mem 20001 --until-eof"])
def test_the_probe_notices_damage_while_it_runs(bench, options):
    bench.fault("checkpoint-corrupts")
    target = bench.probe(*options.split())
    assert bench.caller().steps(target, *CYCLE) == [0] * 4
    assert target.wait(harness.PATIENCE) == 5
    assert "divvy-probe: the pattern in GPU memory is damaged: byte " in target.stderr.read()


def test_the_shim_keeps_its_limit_across_a_cycle(bench):
    uuids = [gpu["uuid"] for gpu in bench.machine.status()["cards"]]
    with shim.Holder(bench.machine.folder.parent, bench.machine.env, uuids) as holder:
        target = holder.start().create_context()
        block = target.new("cuMemAlloc_v2", 512 * MIB)
        before = target.memory(), holder.used()
        assert bench.caller().steps(target, *CYCLE) == [0] * 4
        assert (target.memory(), holder.used()) == before and target.allocate(512 * MIB) == NO_ROOM
        assert target.cuMemFree_v2(block) == target.allocate(768 * MIB) == 0
