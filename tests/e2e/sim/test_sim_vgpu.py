"""The simulated vGPU manager: both sysfs interfaces, sriov-manage, VMs, and its rules."""
import errno
import json
import sys
import uuid

import pytest

import harness

GPU0 = "0000:07:00.0"
A2_4Q, A2_8Q, A2_4A, L40S_8Q, L40S_24Q, A100_10C, A100_3_20C = 746, 747, 751, 1152, 1155, 460, 465
DC_1_3Q, DC_1_3A = 1549, 1550

NVML_CLIENT = """
import ctypes, json, subprocess, sys
nvml, gpu, out = ctypes.CDLL("libnvidia-ml.so.1"), ctypes.c_void_p(), ctypes.c_void_p()
assert nvml.nvmlInit_v2() == 0 and nvml.nvmlDeviceGetHandleByIndex_v2(0, ctypes.byref(gpu)) == 0
def struct(*fields): return (ctypes.c_uint * len(fields))(*fields)
def heterogeneous(): return nvml.nvmlDeviceSetVgpuHeterogeneousMode(gpu, struct(8 | 1 << 24, 1))
def policy(number): return nvml.nvmlDeviceSetVgpuSchedulerState(gpu, struct(number, 0, 0, 0))
def mig(mode): return nvml.nvmlDeviceSetMigMode(gpu, mode, status := struct(0)) or status[0]
def create_instance(profile): return nvml.nvmlDeviceCreateGpuInstance(gpu, profile, ctypes.byref(out))
def destroy_instance(number):
    return nvml.nvmlDeviceGetGpuInstanceById(gpu, number, ctypes.byref(out)) or nvml.nvmlGpuInstanceDestroy(out)
def run(*command): return subprocess.run(command, capture_output=True, text=True).stderr
print(json.dumps(eval(sys.argv[1])))
"""
INVALID_ARGUMENT, NOT_SUPPORTED, IN_USE = 2, 3, 19


class SysfsHost:
    """A simulated host, driven as without Divvy: through sysfs and sriov-manage."""

    def __init__(self, machine, *up):
        self.machine = machine.up(*up)
        self.sys = machine.folder / "root/sys"
        self.gpu = self.sys / "bus/pci/devices" / GPU0

    def sriov_manage(self, *words, check=True):
        return harness.run(self.machine.folder / "root/usr/lib/nvidia/sriov-manage", *words, env={}, check=check)

    def enable_vfs(self):
        self.sriov_manage("-e", GPU0)
        return self

    def vf(self, number):
        return (self.gpu / f"virtfn{number}").resolve()

    def state(self, gpu=0):
        """Waits until all earlier writes have been handled."""
        return self.machine.status()["cards"][gpu]["vgpu"]

    def write(self, path, text):
        """Returns whether the vGPU manager accepted the write."""
        before = self.state()["refused"]
        path.write_text(text)
        return self.state()["refused"] == before

    def set_type(self, vf, type_id):
        return self.write(self.vf(vf) / "nvidia/current_vgpu_type", str(type_id))

    def creatable(self, vf):
        lines = (self.vf(vf) / "nvidia/creatable_vgpu_types").read_text().splitlines()[1:]
        return [line.split()[-1] for line in lines]


def nvml(host, expression):
    """Evaluates the expression in a process that has initialized the simulated NVML."""
    return json.loads(harness.run(sys.executable, "-S", "-c", NVML_CLIENT, expression,
                                  env=host.machine.env).stdout)


@pytest.mark.smoke
def test_vendor_vfio_creates_equal_sizes_until_the_gpu_is_full(box):
    host = SysfsHost(box.machine, "a2", "--vgpu", "vfio")
    assert (host.gpu / "sriov_numvfs").read_text() == "0\n" and not host.vf(0).exists()
    host.enable_vfs()
    assert host.vf(0).name == "0000:07:00.4" and (host.vf(15) / "physfn").resolve() == host.gpu
    assert host.set_type(0, A2_4Q) and (host.vf(0) / "nvidia/current_vgpu_type").read_text() == "746\n"
    assert (host.creatable(0), host.creatable(1)) == ([], ["A2-4Q", "A2-4A", "A2-4C"])
    assert [host.set_type(*write) for write in [(0, A2_4A), (1, A2_8Q), (1, 999), (1, "x")]] == [False] * 4
    assert [host.set_type(vf, A2_4A) for vf in (1, 2, 3, 4)] == [True, True, True, False]
    assert host.creatable(4) == [] and host.set_type(1, 0) and "A2-4Q" in host.creatable(4)


def test_quick_writes_all_arrive_and_a_refused_value_is_never_read_back(box):
    host = SysfsHost(box.machine, "a2", "--vgpu", "vfio").enable_vfs()
    path = host.vf(0) / "nvidia/current_vgpu_type"
    for value in (A2_4Q, 999, 0) * 5:
        path.write_text(str(value))
        assert path.read_text() in ("0\n", "746\n")
    assert [host.state()[key] for key in ("created", "refused", "removed")] == [5, 5, 5]


@pytest.mark.parametrize("model, type_name, before, after", [("a2", "nvidia-746", 1, 0), ("t4", "nvidia-232", 4, 3)])
def test_an_mdev_is_created_and_removed_unless_its_vm_runs(box, model, type_name, before, after):
    host = SysfsHost(box.machine, model, "--vgpu", "mdev")
    parent = host.enable_vfs().vf(2) if model == "a2" else host.gpu
    kind, name = host.sys / "class/mdev_bus" / parent.name / "mdev_supported_types" / type_name, str(uuid.uuid4())
    assert (kind / "available_instances").read_text() == f"{before}\n"
    assert [host.write(kind / "create", text) for text in ("no uuid", name.upper() + "\n", name)] == [False, True, False]
    device = host.sys / "bus/mdev/devices" / name
    assert device.resolve() == parent / name and (device / "mdev_type").resolve() == kind.resolve()
    assert (kind / "available_instances").read_text() == f"{after}\n"
    box.machine.sim("vm", "start", "web", name)
    assert (device / "nvidia/vm_name").read_text() == "web\n" and not host.write(device / "remove", "1")
    box.machine.sim("vm", "stop", "web")
    assert host.write(device / "remove", "1") and not device.is_symlink() and not (parent / name).exists()


def test_heterogeneous_mode_has_fixed_placements_and_needs_an_empty_gpu(box):
    host = SysfsHost(box.machine, "l40s", "--vgpu", "vfio").enable_vfs()
    assert nvml(host, "heterogeneous(), policy(4), policy(2)") == [0, INVALID_ARGUMENT, 0]
    assert [host.set_type(vf, kind) for vf, kind in enumerate([L40S_8Q, L40S_24Q, L40S_8Q, L40S_8Q])] == [
        True, True, True, False]
    assert [(host.vf(vf) / "nvidia/placement_id").read_text() for vf in range(3)] == ["0\n", "24\n", "16\n"]
    assert nvml(host, "heterogeneous(), policy(3)") == [IN_USE, IN_USE] and host.state()["scheduler"] == "equal-share"


def test_a_mig_backed_type_takes_a_gpu_instance(box):
    host = SysfsHost(box.machine, "a100-40gb", "--vgpu", "vfio").enable_vfs()
    assert "A100X-10C" in host.creatable(0) and not host.set_type(0, A100_3_20C)
    assert nvml(host, "mig(1), create_instance(9), policy(2)") == [0, 0, NOT_SUPPORTED]
    assert host.creatable(0) == ["A100X-3-20C"] and not host.set_type(0, A100_10C)
    assert host.set_type(0, A100_3_20C) and not host.set_type(1, A100_3_20C)
    assert (host.vf(0) / "nvidia/gpu_instance_id").read_text() == "2\n" and nvml(host, "destroy_instance(2)") == IN_USE


def test_vgpus_of_one_size_share_a_gpu_instance_that_needs_a_compute_instance(box):
    host = SysfsHost(box.machine, "rtx-pro-6000", "--driver", "580.105.06", "--vgpu", "vfio")
    assert nvml(host, "mig(1)") == 0
    assert nvml(host.enable_vfs(), "mig(0), mig(1), create_instance(47)") == [IN_USE, 0, 0]
    with pytest.raises(OSError) as unused:
        (host.vf(0) / "nvidia/gpu_instance_id").read_text()
    assert unused.value.errno == errno.ENXIO
    assert host.set_type(0, DC_1_3Q) and host.creatable(1) == ["DC-1-3Q", "DC-1-3A"]
    assert [host.set_type(vf, DC_1_3A) for vf in range(1, 9)] == [True] * 7 + [False]
    assert "no compute instance" in box.machine.sim("vm", "start", "desk", host.vf(0).name, check=False).stderr


def test_sriov_manage_needs_an_unused_gpu_and_a_reboot_undoes_everything(box):
    host = SysfsHost(box.machine, "a2", "--vgpu", "vfio")
    script = str(box.machine.folder / "root/usr/lib/nvidia/sriov-manage")
    assert "Cannot obtain unbindLock" in nvml(host, f"heterogeneous(), run({script!r}, '-e', 'ALL')")[1]
    assert not host.enable_vfs().state()["heterogeneous"] and host.set_type(0, A2_4Q)
    vf = host.vf(0)
    box.machine.sim("vm", "start", "web", vf.name, "license=restricted")
    command_line, = box.machine.folder.glob("root/proc/*/cmdline")
    assert "\0guest=web," in command_line.read_text() and vf.name in command_line.read_text()
    assert [(v["vm"], v["license"]) for v in host.enable_vfs().state()["vgpus"]] == [("web", "restricted")]
    assert host.sriov_manage("-d", GPU0, check=False).returncode == 1
    box.machine.sim("reboot")
    assert (host.state()["vfs"], host.state()["vgpus"], vf.exists(), command_line.exists()) == (0, [], False, False)


def test_faults_refuse_a_creation_and_ignore_a_removal(box):
    host = SysfsHost(box.machine, "a2", "--vgpu", "vfio").enable_vfs()
    box.machine.sim("fault", "gpu0", "create-fails:2", "destroy-lies")
    assert [host.set_type(vf, A2_4Q) for vf in range(3)] == [True, False, True]
    assert host.set_type(0, 0) and len(host.state()["vgpus"]) == 2


def test_the_manager_exits_with_its_machine(box):
    SysfsHost(box.machine, "a2", "--vgpu", "vfio")
    manager, = harness.processes_with("DIVVY_SIM", box.machine.folder)
    box.machine.sim("down")
    assert not box.machine.folder.exists()
    harness.until(lambda: not harness.lives(str(manager)), "the manager has exited")


@pytest.mark.parametrize("words, message", [
    ("up rtx4090 --vgpu vfio", "rtx4090 has no vGPU types"), ("up a2 --vgpu xen", "not vfio, mdev or guest:TYPE"),
    ("up a2 --vgpu guest:A2-3Q", "it has A2-1B, A2-2B"), ("vm start web", "use vm start NAME VGPU")])
def test_mistakes_are_named(box, words, message):
    done = box.machine.sim(*words.split(), check=False)
    assert done.returncode == 1 and message in done.stderr
