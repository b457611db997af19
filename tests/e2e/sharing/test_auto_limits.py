"""--gpu-mem auto keeps to the host's RAM, and reruns a task on the first GPU that is large enough."""
import os
import signal
import sys

import pytest

from harness import PROGRAMS, until
from queries import look

PROBE = PROGRAMS / "divvy-probe"
# Completes when its probe is terminated.
TASK = """shift $DIVVY_ARRAY_INDEX
"$0" -q --mem $1 --seconds 600 &
echo $! >pid-$DIVVY_ATTEMPT
wait $!
[ $? = 143 ]"""


def serve(box, *gpus):
    box.machine.up(*gpus)
    box.divvy.configure("gpus: {default: {pool: queue, mode: shared}}\n")
    return box.divvy.start()


def complete(box, job, attempt=1):
    path = box.folder / f"pid-{job}.{attempt}"
    pid = int(until(lambda: path.exists() and path.read_text(), f"attempt {attempt} of job {job} starts"))
    box.divvy.wait_state(job, "running")
    until(lambda: any(p["pid"] == pid and p["memory_bytes"] > 1 << 30
                      for gpu in box.machine.status()["cards"] for p in gpu["processes"]), "it has its memory")
    look(box.divvy)
    os.kill(pid, signal.SIGTERM)
    return box.divvy.wait_state(job, "completed")


@pytest.mark.slow
def test_a_rerun_takes_the_free_gpu_and_a_larger_one_if_that_fails_too(box):
    divvy = serve(box, "a100-80gb", "rtx4090")
    training = divvy.submit("--gpus", "1", "--gpu-type", "a100", "--", "sleep", "600")
    divvy.wait_state(training, "running")
    first = divvy.submit("--gpu-mem", "auto", "--array", "0-2", "--output", "out-%j", "--", "sh", "-c", TASK, PROBE, "2G", "30G", "2G")
    complete(box, first)
    complete(box, first + 2)
    until(lambda: (shown := divvy.show(first + 1))["state"] == "pending" and shown["attempt"] == 2, "it fails on the RTX 4090")
    divvy.run("cancel", training)
    assert complete(box, first + 1, attempt=3)["addresses"] == ["gpu0"]


@pytest.mark.slow
@pytest.mark.parametrize("limit", ["container", "slurm"])
def test_only_as_many_tasks_run_as_fit_the_ram(box, limit):
    box.machine.up("rtx4090")
    if limit == "container":
        folder = box.machine.folder / "root/sys/fs/cgroup"
        folder.mkdir(parents=True, exist_ok=True)
        (folder / "memory.max").write_text(f"{400 << 20}\n")
    else:
        box.machine.env.update(SLURM_MEM_PER_CPU="200", SLURM_CPUS_ON_NODE="2")
    # No cgroup can be created below a file.
    box.divvy.configure("gpus: {default: {pool: queue, mode: shared}}\ncgroup_root: /cgroup.procs/divvy\n")
    divvy = box.divvy.start()
    eat = f"""'{sys.executable}' -c 'b"x" * (130 << 20)'\n"""
    divvy.submit("--gpu-mem", "auto", "--array", "0-4", "--output", "out-%j", "--", "sh", "-c", eat + TASK, PROBE, *["2G"] * 5)
    complete(box, 1)
    complete(box, 5)
    divvy.wait_state(3, "running")
    divvy.kill()
    divvy.start()
    look(divvy)
    assert divvy.show(4)["state"] == "pending"
    for job in 2, 3, 4:
        complete(box, job)


def test_it_says_when_it_measured_nothing(box):
    divvy = serve(box, "rtx4090")
    job = divvy.wait(divvy.submit("--gpu-mem", "auto", "--", "true"))["id"]
    assert "--gpu-mem auto measured nothing" in " ".join(divvy.run("show", job).stdout.split())
