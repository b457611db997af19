"""Other programs unbind GPUs beside Divvy: sriov-manage, and passthrough with vfio-pci."""
import concurrent.futures
import pathlib

import pytest

import harness
from host import require
from vgpu_host import VgpuHost, request, type_counts

FIRST, SECOND = "0000:07:00.0", "0000:0e:00.0"
IGNORE_FIRST = f"cards: {{default: {{pool: queue}}, '{FIRST}': {{ignore: true}}}}\n"


def sriov_manage(machine):
    return pathlib.Path(machine.env["DIVVY_DRIVER_ROOT"], "usr/lib/nvidia/sriov-manage")


def bind(machine, gpu, driver):
    return machine.sim("fault", gpu, f"driver:{driver}", check=False).returncode == 0


def listed(divvy):
    return [(gpu["bus_id"][4:].lower(), gpu["health"]) for gpu in divvy.json("gpus")["cards"]]


def states(divvy):
    return [gpu["state"] for gpu in divvy.json("health")["cards"]]


def test_a_vgpu_host_is_not_held_between_polls(box):
    host = VgpuHost(box, "a2:2", config="")
    harness.until(lambda: harness.run(sriov_manage(host.machine), "-e", "ALL", check=False).returncode == 0, "it works")
    assert host.listed(1)["vfs_enabled"] == 16
    assert "divvy pool gpu0 vgpu" in host.divvy.run("status").stdout
    harness.until(lambda: bind(host.machine, "gpu0", "vfio-pci"), "gpu0 goes to vfio-pci")
    assert host.listed(0)["gpu"] == 1 and listed(host.divvy) == [(SECOND, "ok")]
    assert states(host.divvy) == ["ok"]
    assert bind(host.machine, "gpu0", "nvidia")
    assert host.listed(0)["gpu"] == 0 and listed(host.divvy) == [(FIRST, "ok"), (SECOND, "ok")]
    assert "lost" not in host.divvy.said()


def test_top_without_divvyd_holds_no_gpu_of_a_vgpu_host(box):
    machine = box.machine.up("t4", "a2", "--vgpu", "vfio")
    box.divvy.configure(IGNORE_FIRST)

    def enabled(drawn):
        return "A2" in drawn and harness.run(sriov_manage(machine), "-e", "ALL", check=False).returncode == 0
    assert "T4" not in harness.on_terminal([harness.PROGRAMS / "divvy", "top"], box.divvy.env, enough=enabled)
    assert machine.status()["cards"][1]["vgpu"]["vfs"] == 16


@pytest.mark.slow
def test_an_ignored_gpu_is_never_opened(box):
    require("Landlock")
    machine, divvy = box.machine.up("a100-80gb:2"), box.divvy
    machine.sim("fault", "gpu0", "hang", "slow-start:3600000")  # opening it would never end
    divvy.configure(IGNORE_FIRST)
    assert listed(divvy) == [(SECOND, "ok")]
    assert FIRST not in divvy.run("doctor", check=False).stdout
    divvy.start()
    assert not bind(machine, "gpu1", "vfio-pci"), "the other GPU stays open"
    for driver in "vfio-pci", "nvidia":
        assert bind(machine, "gpu0", driver)
        divvy.run("run", "--slice", "1g.10gb", "--", "true")
        assert listed(divvy) == [(SECOND, "ok")]
    assert "lost" not in divvy.said() and states(divvy) == ["ok"]
    status = divvy.run("status").stdout
    assert "has no GPU" not in status and "divvy.yaml ignores 1" in status


def test_an_ignored_gpu_is_closed_between_polls_if_nvml_must_open_it(box):
    machine, divvy = box.machine.up("t4:2"), box.divvy
    machine.sim("answer", "all", "nvmlInitWithFlags=missing")
    divvy.configure(f"cards: {{'{FIRST}': {{ignore: true}}, '{SECOND}': {{pool: queue}}, '3d:00.0': {{ignore: true}}}}\n")
    divvy.start()
    assert listed(divvy) == [(SECOND, "ok")] and divvy.json("gpus")["cards"][0]["pool"] == "queue"
    assert "has no GPU" not in divvy.run("status").stdout and "has no GPU 0000:3d:00.0 to ignore" in divvy.said()
    harness.until(lambda: bind(machine, "gpu0", "vfio-pci"), "gpu0 goes to vfio-pci")


@pytest.mark.slow
def test_a_gpu_is_ignored_only_after_its_job_and_returns_to_its_pool(box):
    machine, divvy = box.machine.up("t4"), box.divvy
    divvy.configure("cards: {default: {pool: queue}}\n")
    divvy.start()
    job = divvy.submit("--gpus", "1", "--", "sh", "-c", f"until [ -e {box.folder}/go ]; do sleep 0.05; done")
    divvy.wait_state(job, "running")
    divvy.configure(IGNORE_FIRST)
    divvy.run("reload")
    assert "is ignored" in divvy.run("pool", "gpu0", "queue", check=False).stderr
    harness.until(lambda: listed(divvy) == [(FIRST, "ok")], "it is still watched")
    (box.folder / "go").touch()
    divvy.wait_state(job, "completed")
    harness.until(lambda: bind(machine, "gpu0", "vfio-pci"), "gpu0 goes to vfio-pci")
    assert listed(divvy) == [] and "lost" not in divvy.said()
    assert bind(machine, "gpu0", "nvidia")
    divvy.configure("")
    divvy.run("reload")
    divvy.run("run", "--gpus", "1", "--", "true")


@pytest.mark.slow
def test_a_gpu_that_sriov_manage_leaves_unbound_is_bound_again(box):
    host = VgpuHost(box)
    host.machine.sim("fault", "gpu0", "sriov-fails:1")
    host.create("A2-8Q")
    assert type_counts(host.state()) == {"A2-8Q": 1} and "lost" not in host.divvy.said()


@pytest.mark.slow
def test_a_change_is_completed_if_divvyd_is_killed_while_the_gpu_is_unbound(box):
    host = VgpuHost(box)
    script, started = sriov_manage(host.machine), box.folder / "started"
    real = script.rename(box.folder / "sriov-manage")
    script.write_text(f"#!/bin/sh\ntouch {started}\nwhile [ -e {started} ]; do sleep 0.05; done\nexit 1\n")
    script.chmod(0o755)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        pool.submit(host.post, request("create", "A2-8Q"))
        harness.until(started.exists, "sriov-manage runs")
        assert bind(host.machine, "gpu0", "pci-pf-stub")
        host.divvy.kill()
    real.replace(script)
    host.divvy.start()
    assert "driver:pci-pf-stub" in host.machine.sim("status").stdout, "the orphaned script is not disturbed"
    started.unlink()
    harness.until(lambda: type_counts(host.state()) == {"A2-8Q": 1}, "the vGPU is created")
    harness.until(lambda: states(host.divvy) == ["ok"], "the GPU is healthy")


@pytest.mark.slow
def test_the_remedy_is_named_if_the_gpu_cannot_be_bound(box):
    host = VgpuHost(box)
    host.divvy.stop()
    assert bind(host.machine, "gpu0", "none")
    pathlib.Path(host.machine.env["DIVVY_DRIVER_ROOT"], "sys/bus/pci/drivers/nvidia/bind").unlink()
    host.divvy.start()
    remedy = f"echo {FIRST} >/sys/bus/pci/drivers/nvidia/bind"
    assert remedy in host.post(request("create", "A2-8Q"))["reason"]
    assert remedy in host.divvy.json("gpus")["cards"][0]["trouble"]
    assert f"echo {FIRST} | sudo tee /sys/bus/pci/drivers/nvidia/bind" in host.divvy.run("doctor", check=False).stdout


@pytest.mark.parametrize("key", ["default", "GPU-5d5b3a0e", "'07:00'"])
def test_ignore_needs_a_pci_address(box, key):
    box.divvy.configure(f"cards: {{{key}: {{ignore: true}}}}\n")
    refused = harness.run(harness.PROGRAMS / "divvyd", "--check", env=box.divvy.env, check=False)
    assert refused.returncode and "'ignore' needs a PCI address" in refused.stderr
