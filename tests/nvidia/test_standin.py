"""The stand-in for the kernel module, as NVIDIA's own programs see it. Divvy takes no part."""

import contextlib
import json
import os
import re
import signal
import subprocess
import sys
from xml.etree import ElementTree

import pytest

import real_nvidia
import real_nvml
from harness import PATIENCE, PROGRAMS, SOURCE, run, until
from real_nvidia import DIRECTORY, Trace, smi

SUCCESS, NOT_SUPPORTED, GPU_IS_LOST, UNKNOWN = 0, 3, 15, 999
NOBODY = 65534
SESSION = SOURCE / "tests/nvidia/nvml_session.py"
CI_SUBSCRIPTION = "0xc638"


@contextlib.contextmanager
def started(machine, *command):
    pipe = subprocess.PIPE
    with subprocess.Popen(command, env=machine.env, text=True, stdin=pipe, stdout=pipe) as process:
        try:
            yield process
        finally:
            process.kill()


def started_smi(machine, *arguments):
    return started(machine, DIRECTORY / "bin/nvidia-smi", *arguments)


@contextlib.contextmanager
def session(machine):
    """A function that sends a command to nvml_session.py, and returns its result."""
    with started(machine, sys.executable, SESSION) as process:

        def ask(command):
            print(command, file=process.stdin, flush=True)
            return json.loads(process.stdout.readline())

        assert json.loads(process.stdout.readline()) == SUCCESS
        yield ask


def query(machine, fields, kind="gpu"):
    output = smi(machine, f"--query-{kind}={fields}", "--format=csv,noheader,nounits").stdout
    return [line.split(", ") for line in output.splitlines()]


def gpu(machine, index=0):
    return machine.status()["cards"][index]


def with_slices(box, model, profiles):
    machine = box.machine.up(model)
    smi(machine, "-mig", "1")
    smi(machine, "mig", "-cgi", profiles, "-C")
    return machine


def writes(lines):
    return [line.name for line in lines if line.kind == "write"]


def test_it_refuses_to_start_outside_its_namespace(box):
    """Without the namespace's /etc. The program is not NVIDIA's, in case the stand-in does start."""
    library = box.folder / "standin.so"
    library.write_bytes((DIRECTORY / "standin.so").read_bytes())
    script = 'mount -n -t tmpfs none /etc && LD_PRELOAD="$0" /bin/echo started'
    done = run(
        "unshare", *(["--map-root-user"] if os.getuid() else []), "--mount", "sh", "-c", script, library, check=False
    )
    assert (done.returncode, done.stdout) == (126, "")
    assert "only in the private mount namespace of tests/nvidia/host" in done.stderr


def test_the_namespace_has_none_of_the_hosts_devices(box):
    smi(box.machine.up("a100-80gb"), "-mig", "1")
    assert [name for name in os.listdir("/dev") if re.match("nvidia|char|mem|port|[sv]da|nvme", name)] == []
    assert not os.path.isdir("/sys/bus/pci") or os.listdir("/sys/bus/pci") == []


def test_without_a_machine_there_is_no_driver(box):
    box.machine.env["LD_LIBRARY_PATH"] = str(DIRECTORY / "lib")
    assert "couldn't communicate with the NVIDIA driver" in smi(box.machine, check=False).stdout


def test_another_version_of_the_driver_is_a_mismatch(box):
    machine = box.machine.up("a100-80gb")
    run(PROGRAMS / "divvy-sim", "install", "570.86.15", env=machine.env)  # machine.sim would skip the test
    machine.sim("reload")
    assert "Driver/library version mismatch" in smi(machine, check=False).stdout


def test_gpus_are_those_of_the_machine(box):
    machine = box.machine.up("a100-80gb", "h100-80gb-sxm", "rtx4090")
    gpus = machine.status()["cards"]
    assert query(machine, "name,uuid,driver_version") == [[g["name"], g["uuid"], real_nvml.VERSION] for g in gpus]
    assert query(machine, "memory.total,compute_cap,mig.mode.current") == [
        ["81920", "8.0", "Disabled"],
        ["81559", "9.0", "Disabled"],
        ["24564", "8.9", "[N/A]"],
    ]


def test_processes_and_their_memory_are_those_of_the_simulated_libcuda(box):
    machine = box.machine.up("a100-80gb:2")
    process = machine.program("train", "--mem", "6G", gpu=1)
    ((pid, uuid, mib),) = query(machine, "pid,gpu_uuid,used_memory", "compute-apps")
    assert (int(pid), uuid) == (process.pid, gpu(machine, 1)["uuid"]) and 6144 <= int(mib) < 7168
    assert query(machine, "memory.used") == [["0"], [mib]]


@pytest.mark.parametrize(
    "model, names",
    [
        ("a100-80gb", "1g.10gb:19 1g.10gb+me:20 1g.20gb:15 2g.20gb:14 3g.40gb:9 4g.40gb:5 7g.80gb:0"),
        ("h100-80gb-sxm", "1g.10gb:19 1g.10gb+me:20 1g.20gb:15 2g.20gb:14 3g.40gb:9 4g.40gb:5 7g.80gb:0"),
        ("a30", "1g.6gb:14 1g.6gb+me:21 2g.12gb:5 2g.12gb+me:6 4g.24gb:0"),
    ],
)
def test_the_library_derives_the_published_profiles(box, model, names):
    """The stand-in gives only sizes. The names and IDs are those of the MIG User Guide."""
    machine = box.machine.up(model)
    smi(machine, "-mig", "1")
    listed = re.findall(r"MIG (\S+) +(\d+) ", smi(machine, "mig", "-lgip").stdout)
    assert sorted(map(":".join, listed)) == sorted(names.split())


def test_instances_are_made_in_the_machine(box):
    machine = with_slices(box, "h100-80gb-sxm", "3g.40gb:4,2g.20gb:0")
    assert sorted(re.findall(r"MIG-[-\w]+", smi(machine, "-L").stdout)) == sorted(
        ci["uuid"] for gi in gpu(machine)["gpu_instances"] for ci in gi["compute_instances"]
    )
    assert sorted(gi["profile"] for gi in gpu(machine)["gpu_instances"]) == ["2g.20gb", "3g.40gb"]
    assert smi(machine, "mig", "-cgi", "4g.40gb", check=False).returncode != 0
    smi(machine, "mig", "-dci")
    smi(machine, "mig", "-dgi")
    assert gpu(machine)["gpu_instances"] == []


@pytest.mark.parametrize("model, fitting", [("a100-80gb", 4), ("h100-80gb-sxm", 3)])
def test_a_compute_instance_of_three_slices_takes_four_slots_on_hopper(box, model, fitting):
    machine = box.machine.up(model)
    smi(machine, "-mig", "1")
    smi(machine, "mig", "-cgi", "7g.80gb")
    smi(machine, "mig", "-cci", "2")
    assert smi(machine, "mig", "-cci", "0,0,0,0,0", check=False).stdout.count("Successfully") == fitting


@pytest.mark.root
def test_a_user_sees_slices_but_cannot_change_them(box):
    machine = with_slices(box, "h100-80gb-sxm", "3g.40gb")
    assert "MIG 3g.40gb" in smi(machine, "-L", user=NOBODY).stdout
    for change in "mig -lgi", "mig -dci", "mig -cgi 19", "-mig 0":
        assert "Insufficient Permissions" in smi(machine, *change.split(), user=NOBODY, check=False).stdout


def test_a_query_blocks_the_removal_of_its_instance_for_a_moment(box):
    machine = with_slices(box, "h100-80gb-sxm", "3g.40gb")
    trace = Trace(machine)

    def stop_while_subscribed():
        reader.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, reader.pid, os.WSTOPPED)
        changes = [line for line in trace.take() if line.kind in ("alloc", "free")]
        if changes and (changes[-1].kind, changes[-1].name) == ("alloc", CI_SUBSCRIPTION):
            return True
        reader.send_signal(signal.SIGCONT)
        return False

    real_nvidia.delay_requests(machine, 1000)
    with started(machine, sys.executable, SESSION) as reader:
        print("slices 0", file=reader.stdin, flush=True)
        until(stop_while_subscribed, "the reader is stopped within a query")
        real_nvidia.delay_requests(machine, 0)
        assert "In use by another client" in smi(machine, "mig", "-dci", check=False).stdout
    smi(machine, "mig", "-dci")


def test_an_a100_changes_its_mode_through_sysfs_and_an_h100_does_not(box):
    machine = box.machine.up("a100-80gb", "h100-80gb-sxm")
    trace = Trace(machine)
    smi(machine, "-i", "1", "-mig", "1")
    assert writes(trace.take()) == []
    smi(machine, "-i", "0", "-mig", "1")
    assert writes(trace.take()) == ["unbind", "reset", "bind"]
    assert query(machine, "mig.mode.current") == [["Enabled"], ["Enabled"]]


def test_a_killed_mode_switch_leaves_the_gpu_without_a_driver(box):
    machine = box.machine.up("a100-80gb:2")
    uuids = query(machine, "uuid")
    with real_nvidia.held_reset(machine), started_smi(machine, "-i", "0", "-mig", "1"):
        until(lambda: real_nvidia.is_unbound(machine, 0), "gpu0 is unbound")
    assert query(machine, "uuid") == uuids[1:]
    machine.sim("fault", "gpu0", "driver:nvidia")
    assert query(machine, "uuid") == uuids


def test_a_client_makes_an_a100s_switch_fail(box):
    machine = box.machine.up("a100-80gb")
    with session(machine) as ask:
        assert ask("handle 0") == SUCCESS
        assert "In use by another client" in smi(machine, "-mig", "1", check=False).stdout
    assert query(machine, "mig.mode.current,mig.mode.pending") == [["Disabled", "Enabled"]]


def test_a_mere_descriptor_makes_an_a100s_switch_wait(box):
    machine = box.machine.up("a100-80gb")
    trace = Trace(machine)
    with contextlib.ExitStack() as stack:
        with session(machine):
            switch = stack.enter_context(started_smi(machine, "-mig", "1"))
            until(lambda: any(line.name.endswith("ModifyGpuDrainState") for line in trace.take()), "it drains gpu0")
            with pytest.raises(subprocess.TimeoutExpired):
                switch.wait(0.3)
            assert not real_nvidia.is_unbound(machine, 0)
        assert switch.wait(PATIENCE) == 0
    assert gpu(machine)["mig_current"]


def test_xids_arrive_in_order_with_their_instance(box):
    machine = with_slices(box, "h100-80gb-sxm", "3g.40gb:4")
    machine.sim("fault", "gpu0", "xid:13")
    with session(machine) as ask:
        assert ask("listen 0") == SUCCESS
        machine.sim("fault", "gpu0", "xid:94@2.0")
        machine.sim("fault", "gpu0", "xid:48")
        assert [ask("event 50") for _ in range(3)] == [[94, 2, 0], [48, -1, -1], None]


def test_no_events(box):
    machine = box.machine.up("h100-80gb-sxm")
    machine.sim("fault", "gpu0", "no-events")
    with session(machine) as ask:
        assert ask("listen 0") == (UNKNOWN if real_nvml.VERSION.startswith("535.") else NOT_SUPPORTED)


def test_a_lost_gpu_reports_its_xid_and_fails_queries(box):
    machine = box.machine.up("h100-80gb-sxm:2")
    with session(machine) as ask:
        assert ask("listen 0") == SUCCESS
        machine.sim("fault", "gpu0", "xid:79")
        assert ask("event 50") == [79, -1, -1]
        assert (ask("memory 0"), ask("memory 1")) == (GPU_IS_LOST, SUCCESS)


def test_a_hang_blocks_only_the_requests_for_its_gpu(box):
    machine = box.machine.up("h100-80gb-sxm:2")
    with session(machine) as ask:
        machine.sim("fault", "gpu0", "hang")
        with started_smi(machine, "-L") as blocked:
            assert ask("memory 1") == SUCCESS
            with pytest.raises(subprocess.TimeoutExpired):
                blocked.wait(0.3)
            machine.sim("fault", "gpu0", "none")
            assert blocked.wait(PATIENCE) == 0


def test_ecc_errors_and_remapped_rows(box):
    machine = box.machine.up("a100-80gb")
    for fault in "ecc:3", "sram:2", "remap-pending":
        machine.sim("fault", "gpu0", fault)
    counters = ",".join(
        f"ecc.errors.uncorrected.{age}.{place}" for age in ("volatile", "aggregate") for place in ("dram", "sram")
    )
    assert query(machine, counters) == [["3", "2", "3", "2"]]
    ((rows, pending),) = query(machine, "remapped_rows.uncorrectable,remapped_rows.pending", "remapped-rows")
    assert rows == "1" and pending in ("1", "Yes")
    smi(machine, "--gpu-reset")
    assert query(machine, counters) == [["0", "0", "3", "2"]]


def test_a_slice_tells_only_whether_it_had_sram_errors(box):
    machine = with_slices(box, "a100-80gb", "3g.40gb:0,3g.40gb:4")
    machine.sim("fault", "gpu0", "sram:5@2")
    slices = ElementTree.fromstring(smi(machine, "-q", "-x").stdout).iter("mig_device")
    assert {s.findtext("gpu_instance_id"): s.findtext(".//sram_uncorrectable") for s in slices} == {"1": "0", "2": "1"}


def test_a_pending_retirement_before_ampere(box):
    machine = box.machine.up("t4")
    assert query(machine, "retired_pages.pending") == [["No"]]
    machine.sim("fault", "gpu0", "retire-pending")
    assert query(machine, "retired_pages.pending") == [["Yes"]]


@pytest.mark.parametrize(
    "fault, change, refusal",
    [
        ("no-admin", "mig -cgi 19", "Insufficient Permissions"),
        ("create-fails:1", "mig -cgi 19", "Insufficient Resources"),
        ("slices-in-use", "mig -dci", "In use by another client"),
    ],
)
def test_refused_changes(box, fault, change, refusal):
    machine = with_slices(box, "h100-80gb-sxm", "3g.40gb")
    machine.sim("fault", "gpu0", fault)
    assert refusal in smi(machine, *change.split(), check=False).stdout
    machine.sim("fault", "gpu0", "none")
    smi(machine, *change.split())


def test_an_a100_that_cannot_be_reset_keeps_its_mode_pending(box):
    machine = box.machine.up("a100-80gb")
    machine.sim("fault", "gpu0", "passthrough")
    smi(machine, "-mig", "1", check=False)
    assert query(machine, "mig.mode.current,mig.mode.pending") == [["Disabled", "Enabled"]]


def test_processes_in_a_container_have_other_pids(box):
    machine = box.machine.up("a100-80gb")
    machine.program("train", "--mem", "1G")
    machine.sim("fault", "gpu0", "host-pids:4711")
    assert query(machine, "pid", "compute-apps") == [["4711"]]
