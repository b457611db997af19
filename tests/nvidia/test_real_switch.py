"""Mode switches and compute instances on NVIDIA's NVML, which unbinds an A100 and gives a 3c four slots on an H100."""

import json
import os
import signal
import subprocess

import pytest

import real_nvidia
from gpu_holders import in_mig_mode
from harness import PATIENCE, until
from layouts import apply, places

QUEUE = "cards: {default: {pool: queue, mode: auto}}\nnode: {cpus: off}\n"


def submit_slice(box):
    box.divvy.configure(QUEUE)
    return box.divvy.start().submit("--slice", "1g.10gb", "--card", "gpu0", "--", "divvy-probe", "-q")


def findings(box):
    report = json.loads(box.divvy.run("doctor", "--json", check=False).stdout)
    return {found["id"]: found for found in report["findings"]}


def wait_until_unbound(machine):
    until(lambda: real_nvidia.is_unbound(machine, 0), "the library has unbound gpu0")


def wait_for_unbinder(trace):
    """Returns its PID. The request is traced after it has taken effect."""
    return until(lambda: next((line.pid for line in trace.take() if line.name == "unbind"), 0), "gpu0 is unbound")


def test_a_restart_of_divvyd_leaves_no_gpu_unbound(box):
    machine = real_nvidia.up(box.machine, "a100-80gb:2")
    with real_nvidia.held_reset(machine):
        trace = real_nvidia.Trace(machine)
        job = submit_slice(box)
        wait_for_unbinder(trace)
        box.divvy.kill()
        box.divvy.start().run("run", "--gpus", "1", "--", "divvy-probe", "-q")
        assert "card-switching" in findings(box) and "card-unbound" not in findings(box)
        assert "unbind" not in [line.name for line in trace.take()]
    assert box.divvy.wait_state(job, "completed")["attempt"] == 1
    assert in_mig_mode(machine) == [0] and "quarantined" not in box.divvy.said()


def test_ctrl_c_leaves_no_gpu_unbound(box):
    machine = real_nvidia.up(box.machine, "a100-80gb")
    (box.folder / "layout.yaml").write_text("gpus: [{gpu: gpu0, slices: {1g.10gb: 1}}]\n")
    with real_nvidia.held_reset(machine):
        command = subprocess.Popen(
            [box.divvy.client, "layout", "apply", "--yes", box.folder / "layout.yaml"], env=box.divvy.env
        )
        wait_until_unbound(machine)
        command.send_signal(signal.SIGINT)
    assert command.wait(PATIENCE) == -signal.SIGINT
    assert not real_nvidia.is_unbound(machine, 0) and in_mig_mode(machine) == [0]


@pytest.mark.parametrize("gpus", [1, 2])
def test_doctor_gives_the_command_after_a_killed_switch(box, gpus):
    machine = real_nvidia.up(box.machine, f"a100-80gb:{gpus}")
    (machine.folder / "root/sys/bus/pci/drivers/nvidia").mkdir(parents=True, exist_ok=True)  # as in Linux
    with real_nvidia.held_reset(machine):
        trace = real_nvidia.Trace(machine)
        job = submit_slice(box)
        os.kill(wait_for_unbinder(trace), signal.SIGKILL)
        found = until(lambda: findings(box).get("card-unbound"), "doctor finds the GPU")
    assert found["next"] == ["echo 0000:07:00.0 | sudo tee /sys/bus/pci/drivers/nvidia/bind"]
    if gpus > 1:  # otherwise NVML does not start
        until(lambda: "it is unbound; run as root: echo 0000:07:00.0 >" in box.divvy.said(), "divvyd gives it too")
    assert "unhealthy" not in findings(box), "nobody is sent to check the GPU's power and slot"
    machine.sim("fault", "gpu0", "driver:nvidia")
    # A failed change is retried only after a pause.
    assert box.divvy.wait(job, 4 * PATIENCE)["state"] == "completed"


@pytest.mark.parametrize(
    "wanted, expected",
    [
        ("3c.7g.80gb: 1, 1c.7g.80gb: 1", ["1c.7g.80gb@0.4", "3c.7g.80gb@0.0"]),
        (
            "3c.7g.80gb: 1, 2c.7g.80gb: 1, 1c.7g.80gb: 2",
            ["1c.7g.80gb@0.2", "1c.7g.80gb@0.3", "2c.7g.80gb@0.0", "3c.7g.80gb@0.4"],
        ),
    ],
)
def test_a_3c_leaves_room_for_its_neighbors_on_hopper(box, wanted, expected):
    real_nvidia.up(box.machine, "h100-80gb-sxm")
    apply(box, "gpus: [{gpu: gpu0, slices: {3c.7g.80gb: 1}}]\n")
    apply(box, f"gpus: [{{gpu: gpu0, slices: {{{wanted}}}}}]\n")
    assert places(box) == [f"gpu0/{address}" for address in expected]


def test_a_layout_that_needs_the_fourth_slot_says_so(box):
    real_nvidia.up(box.machine, "h100-80gb-sxm")
    done = apply(box, "gpus: [{gpu: gpu0, slices: {3c.7g.80gb: 2, 1c.7g.80gb: 1}}]\n", status=1)
    assert "a 3c takes as much room as a 4c" in done.stderr and places(box) == []
