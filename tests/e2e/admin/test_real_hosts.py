"""A personal queue with the answers of rented containers, hosted notebooks and Slurm nodes."""
import re
import sys

import pytest

import harness

PROBE = harness.PROGRAMS / "divvy-probe"
TWO_SLICES = """from ctypes import *
nvml, gpu, gi, ci = CDLL("libnvidia-ml.so.1"), c_void_p(), c_void_p(), c_void_p()
assert not (nvml.nvmlInit_v2() or nvml.nvmlDeviceGetHandleByIndex_v2(0, byref(gpu)) or
            nvml.nvmlDeviceSetMigMode(gpu, 1, byref(c_uint())))
for _ in range(2):
    assert not (nvml.nvmlDeviceCreateGpuInstance(gpu, 9, byref(gi)) or
                nvml.nvmlGpuInstanceGetComputeInstanceProfileInfo(gi, 2, 0, (c_uint * 9)()) or
                nvml.nvmlGpuInstanceCreateComputeInstance(gi, 2, byref(ci)))
"""
# Runs its arguments under a seccomp filter that answers SO_PEERGROUPS as gVisor does.
WITHOUT_PEER_GROUPS = """import ctypes, errno, os, platform, struct, sys
GETSOCKOPT, SO_PEERGROUPS = {"x86_64": 55, "aarch64": 209}[platform.machine()], 59
LOAD, JUMP_IF, RETURN, NUMBER, THIRD_ARGUMENT, FAIL, ALLOW = 0x20, 0x15, 0x06, 0, 32, 0x50000, 0x7fff0000
steps = [(LOAD, 0, 0, NUMBER), (JUMP_IF, 0, 3, GETSOCKOPT), (LOAD, 0, 0, THIRD_ARGUMENT), (JUMP_IF, 0, 1, SO_PEERGROUPS),
         (RETURN, 0, 0, FAIL | errno.ENOPROTOOPT), (RETURN, 0, 0, ALLOW)]
code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
prctl, word = ctypes.CDLL(None).prctl, ctypes.c_ulong
NO_NEW_PRIVS, SECCOMP, FILTER = 38, 22, 2
assert not prctl(NO_NEW_PRIVS, word(1), word(0), word(0), word(0))
assert not prctl(SECCOMP, word(FILTER), struct.pack("HP", len(steps), ctypes.addressof(code)))
os.execv(sys.argv[1], sys.argv[1:])
"""


def test_a_queue_works_under_gvisor(box):
    box.machine.up("t4")
    harness.run(sys.executable, "-c", WITHOUT_PEER_GROUPS, box.divvy.client, "start", env=box.divvy.env)
    assert "T4" in box.divvy.run("run", "--gpus", "1", "--", PROBE, "--mem", "1G").stdout


def test_a_driver_outside_the_library_path_is_named(box):
    directory = box.folder / "host/usr/lib64-nvidia"
    directory.mkdir(parents=True)
    (directory / "libnvidia-ml.so.1").symlink_to(harness.PROGRAMS / "sim/lib/libnvidia-ml.so.1")
    env = {"DIVVY_DRIVER_ROOT": str(box.folder / "host")}
    said = box.divvy.run("start", env=env, check=False).stderr
    assert f"the NVIDIA driver is in {directory}" in said and "divvy-sim" not in said
    found = box.divvy.run("doctor", "--json", env=env, check=False).stdout
    assert f"export LD_LIBRARY_PATH={directory}" in found
    assert not re.search("no-driver\"|no-card|container-without-gpu", found)
    advice = re.search(r'export LD_LIBRARY_PATH=[^"]*', found)[0]
    after = harness.run("sh", "-c", f'{advice}; unset DIVVY_NVML; exec "$0" doctor --json', box.divvy.client,
                        env={**box.divvy.env, **env}, check=False).stdout
    assert '"library-path"' in found and '"findings"' in after and '"library-path"' not in after


@pytest.mark.slow
@pytest.mark.unsanitized
def test_a_queue_keeps_to_the_slice_that_slurm_gave_it(box):
    box.machine.up("h100-80gb-sxm", "--with", "empty-slice:22,context:518")
    harness.run(sys.executable, "-c", TWO_SLICES, env=box.machine.env)
    divvy, slices = box.divvy, re.findall(r"MIG-[0-9a-f-]{36}", box.machine.sim("status").stdout)

    def used_by_a_sweep():
        jobs = [divvy.submit("--gpu-mem", "8G", "-o", f"seen{n}", "--", PROBE, "--mem", "4G") for n in range(2)]
        assert [divvy.wait(job)["state"] for job in jobs] == ["completed"] * 2
        return {uuid for n in range(2) for uuid in slices if uuid in (divvy.root.parent / f"seen{n}").read_text()}

    for mine in slices:
        divvy.run("start", env={"SLURM_JOB_ID": "4711", "CUDA_VISIBLE_DEVICES": mine})
        assert used_by_a_sweep() == {mine}
        divvy.run("stop")
    divvy.run("start")
    [gpu] = divvy.json("gpus")["cards"]
    assert [one["uuid"] for one in gpu["slices"]] == slices[1:]
    assert gpu["slices"][0]["mem_used_bytes"] == 22 << 20


@pytest.mark.slow
def test_a_sweep_completes_with_the_answers_of_recorded_gpus(box):
    box.machine.up("l40s", "--with", "idle-load,context:518,reserved:609")
    box.machine.sim("answer", "all", "nvmlDeviceGetApplicationsClock=DEPRECATED")
    divvy = box.divvy
    divvy.run("start")
    [gpu] = divvy.json("gpus")["cards"]
    assert gpu["load_percent"] == 100 and gpu["shared"]["room_bytes"] == ((46068 - 609) << 20) - (46068 << 20) // 50
    divvy.run("submit", "--wait", "--gpu-mem", "auto", "--array", "0-3", "--", PROBE, "--mem", "2G", "--seconds", "2")
    assert [(job["state"], job["attempt"]) for job in divvy.json("queue", "--ended")["jobs"]] == [("completed", 1)] * 4
