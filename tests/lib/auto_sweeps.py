"""Sweeps with --gpu-mem auto, whose tasks hold their memory until the test completes them."""
import os
import signal

import harness
from harness import until
from queries import look

# Holds the memory in argument number DIVVY_ARRAY_INDEX, and completes when its probe is terminated.
TASK = """shift ${DIVVY_ARRAY_INDEX:-0}
case $1 in *G) ;; *) echo "$1" >&2; exit 1 ;; esac
while [ -e pause-$DIVVY_JOB_ID ]; do sleep 0.05; done
"$0" -q --mem $1 --seconds 600 &
echo $! >pid-$DIVVY_ATTEMPT
wait $!
[ $? = 143 ]"""
TORCH_OOM = "torch.OutOfMemoryError: CUDA out of memory. Tried to allocate 2.00 GiB"


def serve(box, gpus="rtx4090:1", mode="shared", more=""):
    box.machine.up(gpus)
    box.divvy.configure(f"gpus: {{default: {{pool: queue, mode: {mode}}}}}\n{more}\n")
    return box.divvy.start()


def sweep(box, tasks, *options):
    array = ["--array", f"0-{len(tasks) - 1}"] if len(tasks) > 1 else []
    return box.divvy.submit("--gpu-mem", "auto", *array, "--output", "out-%j", *options, "--",
                            "sh", "-c", TASK, harness.PROGRAMS / "divvy-probe", *tasks)


def measured(box, job, attempt=1):
    """Waits until divvyd has sampled the task's memory, and returns its probe's PID."""
    path = box.folder / f"pid-{job}.{attempt}"
    pid = int(until(lambda: path.exists() and path.read_text(), f"attempt {attempt} of job {job} starts"))
    box.divvy.wait_state(job, "running")
    until(lambda: any(p["pid"] == pid and p["memory_bytes"] > 1 << 30
                      for gpu in box.machine.status()["cards"] for p in gpu["processes"]), "it has its memory")
    look(box.divvy)
    return pid


def complete(box, job, attempt=1):
    os.kill(measured(box, job, attempt), signal.SIGTERM)
    return box.divvy.wait_state(job, "completed")


def address(divvy, job):
    return divvy.wait_state(job, "running")["addresses"][0]


def requested_gib(divvy, job):
    return (divvy.show(job)["request"].get("mem_bytes") or 0) >> 30


def measure_ends(box, first, last):
    """Returns the allocations that both tasks had."""
    return [complete(box, job)["addresses"][0] for job in (first, last)]
