"""The RTX PRO 6000, most of whose MIG-backed types put several vGPUs into one GPU instance.

tests/long/exhaustive/test_vgpu_hosts.py kills divvyd at every step of such a change.
"""

import pathlib

import pytest
from vgpu_host import VgpuHost, instances, request, type_counts

GPU = "rtx-pro-6000 --driver 580.105.06"
SMALL, MEDIUM = "1g.24gb+gfx", "2g.48gb+gfx"
DC_1_12Q = 1558


def write_type(host, vf, type_id):
    """As another tool does."""
    gpu = pathlib.Path(host.machine.env["DIVVY_DRIVER_ROOT"], "sys/bus/pci/devices/0000:07:00.0")
    (gpu / f"virtfn{vf}/nvidia/current_vgpu_type").write_text(f"{type_id}\n")
    host.machine.status()


def reboot(host):
    host.divvy.kill()
    host.machine.sim("reboot")
    host.divvy.start().run("vgpu", "restore")


def test_twelve_desktops_share_three_instances_and_return_after_a_reboot(box):
    host = VgpuHost(box, GPU)
    host.divvy.run("vgpu", "create", "gpu0", "DC-1-3Q:10", "DC-1-12Q:2")
    expected = [(SMALL, 1, {"DC-1-12Q": 2}), (SMALL, 1, {"DC-1-3Q": 2}), (SMALL, 1, {"DC-1-3Q": 8})]
    assert instances(host.machine) == expected
    available = {t["name"]: t["available"] for t in host.listed()["types"]}
    assert [available[name] for name in ("DC-1-3A", "DC-1-12Q", "DC-1-24Q", "DC-2-12Q", "DC-3Q")] == [14, 2, 1, 0, 0]

    refusal = host.refusal(request("create", "DC-1-4Q", "DC-1-6Q"))
    assert f"5×{SMALL}" in refusal and "only one size" in refusal
    before = host.state()
    reboot(host)
    assert host.state() == before and instances(host.machine) == expected
    host.machine.sim("vm", "start", "desk", before["vgpus"][0][1])
    assert host.divvy.run("gpus").stdout.count("  for vGPUs\n") == 3


@pytest.mark.slow
def test_an_instance_goes_with_its_last_vgpu_and_a_running_vm_stays(box):
    host = VgpuHost(box, GPU)
    first, second, third = host.create("DC-1-12Q:3")
    host.machine.sim("vm", "start", "desk", first)
    held = host.machine.status()["cards"][0]["vgpu"]["vgpus"][0]
    assert "in use by VM desk" in host.refusal({"action": "remove", "ids": [first]}, "in use")
    host.change({"action": "remove", "ids": [second]})
    assert instances(host.machine) == [(SMALL, 1, {"DC-1-12Q": 1})] * 2

    assert "apply can make room" in host.refusal(request("create", "DC-2-16Q", "DC-1-3Q", "DC-1-3A"))
    host.machine.sim("vm", "start", "other", third)
    assert "VMs were shut down" in host.refusal(request("apply", "DC-1-12Q:2", "DC-2-16Q", "DC-1-3Q"))
    host.machine.sim("vm", "stop", "other")
    host.apply("DC-1-12Q:2", "DC-2-16Q", "DC-1-3QGFX", "DC-1-3A")  # moves the idle one in with the running one
    assert instances(host.machine) == [
        (SMALL, 1, {"DC-1-12Q": 2}),
        (SMALL, 1, {"DC-1-3A": 1, "DC-1-3Q": 1}),
        (MEDIUM, 1, {"DC-2-16Q": 1}),
    ]
    assert ("DC-1-12Q", third, None) in host.state()["vgpus"]
    host.apply("DC-1-12Q", "DC-1-24Q")
    assert instances(host.machine) == [(SMALL, 0, {"DC-1-24Q": 1}), (SMALL, 1, {"DC-1-12Q": 1})]
    assert held in host.machine.status()["cards"][0]["vgpu"]["vgpus"]

    host.machine.sim("vm", "stop", "desk")
    host.apply("DC-3Q:2")
    assert type_counts(host.state()) == {"DC-3Q": 2} and instances(host.machine) == []


@pytest.mark.slow
def test_those_of_another_tool_are_saved_and_taken_over(box):
    host = VgpuHost(box, GPU)
    host.create("DC-1-12Q")
    write_type(host, 1, DC_1_12Q)
    assert [v["persistent"] for v in host.listed()["vgpus"]] == [True, False]
    before, file = host.state(), box.folder / "vgpus.yaml"
    host.divvy.run("vgpu", "save", file)
    host.divvy.run("vgpu", "apply", "--yes", file)
    assert host.machine.status()["cards"][0]["vgpu"]["removed"] == 0
    reboot(host)
    assert host.state() == before and instances(host.machine) == [(SMALL, 1, {"DC-1-12Q": 2})]


@pytest.mark.slow
def test_the_driver_is_never_offered_an_empty_instance_that_another_size_needs(box):
    host = VgpuHost(box, GPU)
    host.create("DC-1-12Q")
    steps = host.post(request("create", "DC-1-3Q", "DC-1-12Q"), "/v1/vgpus/plan")["steps"]
    assert (steps[0], steps[-1]) == ("create vGPU DC-1-12Q on gpu0", "create vGPU DC-1-3Q on gpu0")
    assert len(steps) == 4 and all(SMALL in step for step in steps[1:3])


@pytest.mark.slow
def test_a_rollback_leaves_no_empty_instance(box):
    """The driver puts the recreated vGPU beside the running one, and not into its recreated instance."""
    host = VgpuHost(box, GPU)
    first, second, _ = host.create("DC-1-12Q:3")
    host.machine.sim("vm", "start", "desk", first)
    host.change({"action": "remove", "ids": [second]})
    before = host.state()
    host.machine.sim("fault", "gpu0", "create-fails:1")
    assert host.post(request("apply", "DC-1-12Q", "DC-1-3Q"))["outcome"] == "failed"
    host.divvy.run("vgpu", "restore")  # takes its turn after the cleanup
    assert host.state() == before and instances(host.machine) == [(SMALL, 1, {"DC-1-12Q": 2})]
    assert [(v["persistent"], v["vm_name"]) for v in host.listed()["vgpus"]] == [(True, "desk"), (True, None)]
