"""Random jobs of every profile and of whole GPUs complete, beside restarts of divvyd and an administrator's nvidia-smi.

DIVVY_TEST_JOBS is the number of jobs on each GPU model. DIVVY_SEED fixes the jobs, the restarts and
the administrator's commands, but not their interleaving.
"""

import concurrent.futures
import contextlib
import json
import os
import random
import re
import signal
import threading
import time

import pytest

import harness
import host
import real_nvml

JOBS = int(os.environ.get("DIVVY_TEST_JOBS") or 20)
SEED = int(os.environ.get("DIVVY_SEED") or 1)
PROFILES = ("1g.10gb", "1g.10gb+me", "1g.20gb", "2g.20gb", "3g.40gb", "4g.40gb", "7g.80gb")
REQUESTS = (*(("--slice", profile) for profile in PROFILES), ("--gpus", "1", "--exact"), ("--gpus", "2", "--exact"))
QUEUED, OTHER = (0, 1), 2  # the queue's GPUs, and the administrator's
UNFINISHED_MAX = 8  # a longer queue would let the scheduler group equal requests
JOBS_PER_RESTART = 6
PATIENCE = 4 * harness.PATIENCE  # a refused change is retried after a pause
NVIDIA_SMI = f"{real_nvml.DIRECTORY}/bin/nvidia-smi"
# Records the views of NVIDIA's NVML and libcuda, and the simulator's state. It fails if it runs twice,
# or if another job has one of its devices.
JOB = """set -ex
mkdir "seen/$DIVVY_JOB_ID"
cd "seen/$DIVVY_JOB_ID"
devices=$(divvy-probe --json | grep -oE '(GPU|MIG)-[-0-9a-f]+' | sort -u)
(cd ../../held && mkdir $devices)
"$DIVVY_TEST_REAL_NVML/bin/nvidia-smi" -L >nvml
LD_LIBRARY_PATH=$DIVVY_TEST_REAL_NVML/cuda divvy-probe --enumerate >cuda
divvy-probe --json --mem 1G --seconds "$1" >used
divvy-sim status --json >machine
cd ../../held && rmdir $devices
"""


def layout(gpu):
    return gpu["mig_current"], sorted((one["profile"], one["start"]) for one in gpu["gpu_instances"])


class Administrator:
    """Changes the GPU in pool off with nvidia-smi, which opens the queue's GPUs too."""

    def __init__(self, machine, switches_mode):
        self.switches_mode = switches_mode
        self.machine, self.chance = machine, random.Random(SEED)
        self.done = threading.Event()
        self.changes = 0
        self.smi("-mig", "1")
        self.left = self.layout()
        assert self.left == (True, [])

    def layout(self):
        return layout(self.machine.status()["cards"][OTHER])

    def smi(self, *words):
        """The driver may refuse: a slice does not fit, or divvyd is just reading it."""
        harness.run(NVIDIA_SMI, *words, "-i", OTHER, env=self.machine.env, check=False)

    def change(self):
        assert self.layout() == self.left, "only the administrator changes this GPU"
        mig, slices = self.left
        if not mig:
            self.smi("-mig", "1")
        elif self.chance.random() < len(slices) / 3:
            self.smi("mig", "-dci")
            self.smi("mig", "-dgi")
        elif self.switches_mode and not slices and self.changes and self.chance.random() < 0.3:
            self.smi("-mig", "0")
            self.smi("-mig", str(int(self.layout()[0])))  # a refusal leaves no pending mode
        else:
            self.smi("mig", "-cgi", self.chance.choice(PROFILES), "-C")
        before, self.left = self.left, self.layout()
        self.changes += self.left != before

    def work(self):
        self.change()
        while not self.done.wait(self.chance.uniform(0, 2)):
            self.change()


def start_queue(box):
    divvy = box.divvy
    divvy.configure(divvy.run("setup", "--print-config").stdout + "node: {cpus: 28, memory: 256G}\n")
    divvy.start()
    for gpu in QUEUED:
        divvy.run("pool", f"gpu{gpu}", "queue")
    for directory in "seen", "held":
        (box.folder / directory).mkdir()
    (box.folder / "job.sh").write_text(JOB)


def draw_requests(chance):
    """Even a small sample has every request."""
    requests = [*REQUESTS, *chance.choices(REQUESTS, k=max(JOBS - len(REQUESTS), 0))]
    chance.shuffle(requests)
    return requests


def fail(divvy, what, *commands):
    told = "".join(divvy.run(*command, check=False).stdout for command in (*commands, ["queue"], ["gpus"]))
    pytest.fail(f"seed {SEED}: {what}\n{told}", pytrace=False)


def wait_for_one(divvy, unfinished):
    """Removes the jobs that have ended from that set. They must have completed."""

    def ended():
        return unfinished - {job["id"] for job in divvy.ask("GET", "/v1/jobs")[1]["jobs"]}

    with contextlib.suppress(harness.Failed):
        harness.until(ended, "another job ends", PATIENCE, every=0.1)
    for job in ended() or fail(divvy, "no job ends"):
        if divvy.known_state(job) != "completed":
            fail(divvy, f"job {job} has not completed", ["why", job], ["logs", job])
        unfinished.remove(job)


def run_jobs(divvy):
    """Returns the request of each job, by its ID."""
    chance, jobs, unfinished = random.Random(SEED), {}, set()
    requests = draw_requests(chance)
    restarts = set(chance.sample(range(len(requests)), len(requests) // JOBS_PER_RESTART))
    for number, request in enumerate(requests):
        if len(unfinished) == UNFINISHED_MAX:
            wait_for_one(divvy, unfinished)
        job = divvy.submit(*request, "--time", "1h", "--", "sh", "job.sh", chance.choice((0, 0, 1)))
        jobs[job] = request
        unfinished.add(job)
        if number in restarts:
            time.sleep(chance.expovariate(5))  # slices change within moments of a job's end
            divvy.stop(chance.choice((signal.SIGTERM, signal.SIGKILL)))
            divvy.start()
    while unfinished:
        wait_for_one(divvy, unfinished)
    return jobs


def devices_of(machine):
    """The GPU and the profile of each device that can be allocated, by its UUID. A whole GPU has no profile."""
    devices = {gpu["uuid"]: (gpu["ordinal"], None) for gpu in machine["cards"] if not gpu["mig_current"]}
    for gpu in machine["cards"]:
        for instance in gpu["gpu_instances"]:
            devices.update(
                {one["uuid"]: (gpu["ordinal"], instance["profile"]) for one in instance["compute_instances"]}
            )
    return devices


def assert_saw_only_its_allocation(box, job, request):
    shown, seen = box.divvy.show(job), box.folder / "seen" / str(job)
    machine, cuda, used = (json.loads((seen / name).read_text()) for name in ("machine", "cuda", "used"))
    given = sorted(place.get("uuid") or place["card_uuid"] for place in shown["place"])
    gpus, profiles = zip(*map(devices_of(machine).get, given))
    assert set(gpus) <= set(QUEUED)
    assert profiles == ((request[1],) if request[0] == "--slice" else (None,) * int(request[1]))

    assert sorted(device["uuid"] for device in used["devices"]) == given
    listed = set(re.findall(r"UUID: ([-\w]+)", (seen / "nvml").read_text()))
    assert listed == {*given, *(machine["cards"][gpu]["uuid"] for gpu in gpus)}
    assert [device["name"].partition(" MIG ")[2] for device in cuda["devices"]] == [
        (profile or "").removesuffix("+me") for profile in profiles
    ]


@pytest.mark.parametrize("model", ["a100-80gb", "h100-80gb-sxm"])
def test_random_jobs_complete_and_leave_the_gpus_whole(box, model):
    host.require("device filter", "device nodes")
    print(f"seed {SEED}")
    divvy, machine = box.divvy, box.machine.up(f"{model}:3")
    # An A100 changes its mode only if no program has it open, so that needs `divvy maintenance`.
    administrator = Administrator(machine, switches_mode=model.startswith("h100"))
    start_queue(box)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        changing = pool.submit(administrator.work)
        try:
            jobs = run_jobs(divvy)
        finally:
            administrator.done.set()
        changing.result()
    assert administrator.changes > 0
    for job, request in jobs.items():
        assert_saw_only_its_allocation(box, job, request)

    def slices_of_the_administrator():
        slices = divvy.ask("GET", "/v1/inventory?fresh=true")[1]["cards"][OTHER]["slices"]
        return sorted(one["address"] for one in slices or ())  # null while MIG is off

    expected = sorted(f"gpu{OTHER}/{profile}@{start}" for profile, start in administrator.left[1])
    harness.until(lambda: slices_of_the_administrator() == expected, f"Divvy lists {expected}", every=0.2)
    assert [gpu["state"] for gpu in divvy.json("health")["cards"]] == ["ok"] * 3
    assert divvy.wait(divvy.submit(*REQUESTS[-1], "--", "divvy-probe"), PATIENCE)["state"] == "completed"
    assert [layout(gpu) for gpu in machine.status()["cards"]] == [(False, []), (False, []), administrator.left]
