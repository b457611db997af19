"""Jobs fill the A100 under the initial configuration, and each sees its own slice through NVIDIA's NVML."""

import re
import subprocess

import pytest

import harness
import host
import real_nvidia

# Lists its devices, and stays until the test ends.
JOB = """"$DIVVY_TEST_REAL_NVML/bin/nvidia-smi" -L >"$DIVVY_JOB_ID.new" && mv "$DIVVY_JOB_ID.new" "$DIVVY_JOB_ID.seen"
exec sleep 3600"""
FIRST_UID = 60001


@pytest.fixture
def queue(box):
    return start(box, "a100-80gb")


def start(box, gpus):
    host.require("device filter", "device nodes")
    real_nvidia.up(box.machine, gpus)
    divvy = box.divvy
    divvy.configure(divvy.run("setup", "--print-config").stdout + "node: {cpus: 28, memory: 256G}\n")
    divvy.start()
    divvy.run("pool", "all", "queue")
    return divvy


def slices_seen(box, count):
    """The profile and UUID of the one slice of each job, once that many run."""
    harness.until(lambda: len(list(box.folder.glob("*.seen"))) == count, f"{count} jobs run", every=0.2)
    lists = [re.findall(r"MIG (\S+) .*UUID: (MIG-[-0-9a-f]+)", file.read_text()) for file in box.folder.glob("*.seen")]
    assert [len(slices) for slices in lists] == [1] * count
    return dict((uuid, profile) for [(profile, uuid)] in lists)


@pytest.mark.parametrize("order", ["2g.20gb 2g.20gb 3g.40gb", "2g.20gb 3g.40gb 2g.20gb", "3g.40gb 2g.20gb 2g.20gb"])
def test_three_waiting_jobs_start_together(box, queue, order):
    whole = queue.submit("--gpus", "1", "--time", "10m", "--", "sleep", "600")
    queue.wait_state(whole, "running")
    for profile in order.split():
        queue.submit("--slice", profile, "--time", "8h", "--", "sh", "-c", JOB)
    queue.run("cancel", whole)
    assert sorted(slices_seen(box, 3).values()) == sorted(order.split())


def test_seven_interactive_jobs_share_the_gpu(box, queue):
    command = [queue.client, "run", "--gpu-mem", "8G", "--", "sh", "-c", JOB]
    clients = [subprocess.Popen(command, env=queue.env, cwd=box.folder, stdin=subprocess.DEVNULL) for _ in range(7)]
    try:
        assert list(slices_seen(box, 7).values()) == ["1g.10gb"] * 7
        assert [client.poll() for client in clients] == [None] * 7
    finally:
        for client in clients:
            client.kill()
            client.wait()


@pytest.mark.root
def test_six_users_who_request_8g_run_together_on_two_gpus(box):
    box.folder.chmod(0o1777)
    queue = start(box, "a100-80gb:2")
    jobs = []
    for uid in range(FIRST_UID, FIRST_UID + 6):
        jobs.append(queue.submit("--gpu-mem", "8G", "--", "sh", "-c", JOB, user=uid))
        queue.wait_state(jobs[-1], "running")
    assert len(slices_seen(box, 6)) == 6
    for view in map(queue.show, jobs):
        assert view["state"] == "running"
        assert view["place"][0]["uuid"] in (box.folder / f"{view['id']}.seen").read_text()
