"""Seeded mixed jobs on the cluster of "Build a Slurm cluster", through a node reboot and a restart of slurmctld.

DIVVY_TEST_FULL runs 200 jobs, and DIVVY_SEED is their seed. With -s or -rP, pytest shows the figures.
"""
import contextlib
import dataclasses
import itertools
import json
import os
import random
import re
import time

import pytest

from cluster import Cluster, User
from harness import PATIENCE, until
from host import FULL
from node_waits import NodeWaits

COUNT = 200 if FULL else 24  # 4 % of fewer than 200 jobs would be a matter of chance
SEED = int(os.environ.get("DIVVY_SEED", 1))
MEDIAN_S, PAUSE_S = (6, 1.8) if FULL else (1, 0.4)
GIB = 1 << 30

# The option of `divvy submit`: how often it occurs, the GiB that the job allocates, and the units that it is charged.
REQUESTS = {
    "--slice=1g.10gb": (3, 8, 1), "--slice=2g.20gb": (1, 18, 2), "--slice=4g.40gb": (1, 36, 4), "--slice=7g.80gb": (1, 70, 8),
    "--slice=1g.18gb": (2, 14, 1), "--slice=3g.71gb": (1, 60, 4), "--gpus=1": (2, 20, 8),
    "--gpu-mem=4G": (3, 3, 1), "--gpu-mem=8G": (3, 7, 1), "--gpu-mem=15G": (3, 14, 1), "--gpu-mem=30G": (3, 28, 2),
    "--gpu-mem=60G": (1, 56, 4),
}
# Each attempt appends its node and start, divvy-probe's report once it has the memory, and its end.
SCRIPT = """#!/bin/bash -e
echo "start $SLURMD_NODENAME $EPOCHREALTIME"
divvy-probe --json --mem "$1"G --seconds "$2"
while [ -e "$3" ]; do sleep 0.2; done
echo "end $EPOCHREALTIME"
"""


@dataclasses.dataclass
class Attempt:
    node: str
    start: float
    end: "float | None" = None
    device: "dict | None" = None


class Job:
    def __init__(self, user: User, request, seconds=0, node=None, stays=False):
        """Submits it. With `stays`, it runs until `release`."""
        self.user, self.request = user, request
        self.gib, self.units = REQUESTS[request][1:]
        self.gate = user.home / f"gate-{time.monotonic_ns()}"
        if stays:
            self.gate.touch()
        (user.home / "job.sh").write_text(SCRIPT.replace("\n", f"\n#SBATCH -w {node.name}\n", 1) if node else SCRIPT)
        self.id = int(user.run("divvy", "submit", request, "--time=20m", "--append", "--output", user.cluster.login.out / "%j.out",
                               "job.sh", self.gib, f"{seconds:.1f}", self.gate).stdout)

    def attempts(self):
        found = []
        for line in self.user.cluster.login.said(self.id).split("\n")[:-1]:
            if line.startswith("start "):
                found.append(Attempt(line.split()[1], float(line.split()[2])))
            elif line.startswith("{"):
                found[-1].device, = json.loads(line)["devices"]
            elif line.startswith("end "):
                found[-1].end = float(line.split()[1])
        return found

    def started(self):
        until(lambda: any(one.device for one in self.attempts()), f"job {self.id} has its GPU", patience=2 * COUNT + 4 * PATIENCE, every=0.1)
        return self

    def release(self):
        self.gate.unlink()


@pytest.fixture(scope="module")
def cluster():
    with Cluster() as made:
        for node in made.nodes:
            node.config.write_text("")
        yield made.boot().grow()


def drain(cluster):
    """Waits for an empty queue, as long as jobs keep ending. Slurm delays a requeued job by two minutes."""
    def queue():
        return set(cluster.login.run("squeue", "-ho%A").stdout.split())

    while left := queue():
        until(lambda: queue() != left, f"one of {left} ends", patience=150 + 2 * PATIENCE, every=0.5)
    until(lambda: not any(node.leases() for node in cluster.nodes), "all leases are returned", patience=60 + PATIENCE, every=0.2)


def between_launches(login):
    """Only the full run has the time for swallowed launches."""
    return contextlib.nullcontext() if FULL else login.between_launches()


def reboot(cluster, node):
    """Returns a job that was running there, and the time before the node went down."""
    job = Job(cluster.alice, "--slice=1g.10gb", stays=True).started()
    with between_launches(cluster.login):
        off = time.time()
        node.power_off()
    job.release()
    node.power_on()
    return job, off


def hasten_requeued(login):
    until(lambda: not login.run("squeue", "-htCG").stdout, "the node has reported its lost jobs", patience=4 * PATIENCE, every=0.3)
    for job, restarts in login.restarts().items():
        if restarts:
            login.run("scontrol", "update", f"jobid={job}", "starttime=now", check=False)  # it may have started


def is_share(job, attempt):
    return job.request.startswith("--gpu-mem") and "4090" in attempt.device["name"]


def check_devices(jobs, rebooted, off):
    for job in jobs:
        last, (option, value) = job.attempts()[-1], job.request.split("=")
        assert last.end and all(one.node == rebooted.name for one in job.attempts()[:-1]), job.id
        if option != "--gpu-mem":
            assert last.device["name"].partition(" MIG ")[2] == (value if option == "--slice" else ""), job.id
        if is_share(job, last):
            assert last.device["total_bytes"] <= int(value[:-1]) * GIB, job.id
    attempts = [(job, one) for job in jobs for one in job.attempts() if one.device]
    for (job, one), (other_job, other) in itertools.combinations(attempts, 2):
        if one.node == other.node and max(one.start, other.start) < min(one.end or off, other.end or off):
            slices = {each.device["uuid"] for each in (one, other) if each.device["uuid"].startswith("MIG-")}
            assert len(slices) == 2 or is_share(job, one) and is_share(other_job, other), (job.id, other_job.id)


def check_charges(login, jobs):
    def records():
        rows = [line.split("|") for line in login.run("sacct", "-aXnP", "-j", ",".join(str(job.id) for job in jobs),
                                                      "-ojobid,state,user,elapsedraw,alloctres").stdout.splitlines()]
        return {int(row[0]): row[2:] for row in rows if row[1] == "COMPLETED"}

    until(lambda: len(records()) == len(jobs), "sacct has all jobs", patience=2 * PATIENCE, every=0.5)
    charged = records()
    for job in jobs:
        (user, seconds, tres), last = charged[job.id], job.attempts()[-1]
        assert user == job.user.name and int(seconds) >= int(last.end - last.start), job.id
        assert {f"billing={job.units}", f"gres/unit={job.units}"} <= set(tres.split(",")), (job.id, job.request)


def test_a_job_avoids_a_fragmented_node_and_the_measure_sees_one_that_does_not(cluster):
    login, (a100, h200, _), alice = cluster.login, cluster.nodes, cluster.alice
    held = [Job(alice, "--slice=1g.10gb", stays=True).started() for _ in range(4)]  # in both halves of the GPU
    until(lambda: int(login.run("sinfo", "-hn", a100.name, "-o%w").stdout) > 1, "the node is tried last", every=0.2)
    with NodeWaits(cluster) as waits:
        assert Job(alice, "--gpu-mem=30G").started().attempts()[0].node == h200.name
        forced = Job(alice, "--gpu-mem=30G", node=a100)
        until(lambda: waits.needless[forced.id], "its wait is counted")
    for job in held:
        job.release()
    drain(cluster)
    assert forced.attempts()[0].end


def test_mixed_jobs_survive_a_reboot_and_a_restart(cluster):
    login, (a100, _, rtx), chance = cluster.login, cluster.nodes, random.Random(SEED)
    deck = [request for request, (times, *_) in REQUESTS.items() for _ in range(times)]
    requests = itertools.chain.from_iterable(chance.sample(deck, len(deck)) for _ in itertools.count())
    jobs = [Job(user, "--gpu-mem=8G", MEDIAN_S, node=rtx).started() for user in cluster.users[:2]]  # shares in every run
    began = time.monotonic()
    with NodeWaits(cluster) as waits:
        while len(jobs) < COUNT:
            if len(jobs) == COUNT // 3:
                interrupted, off = reboot(cluster, a100)
                jobs.append(interrupted)
            if len(jobs) == 2 * COUNT // 3:
                waits.excuse_a_minute()
                with between_launches(login):
                    login.systemctl("restart", "slurmctld")
                    until(lambda: not login.run("squeue", check=False).returncode, "slurmctld answers", every=0.2)
            jobs.append(Job(chance.choice(cluster.users), next(requests), MEDIAN_S * min(chance.lognormvariate(0, 1), 8)))
            time.sleep(chance.expovariate(1 / PAUSE_S))
        if not FULL:
            hasten_requeued(login)
        drain(cluster)
    states = login.jobs()  # Slurm forgets a job after five minutes
    assert not {job.id: login.said(job.id) for job in jobs if states.get(job.id, "COMPLETED") != "COMPLETED"}
    print(f"\nseed {SEED}: {len(jobs)} jobs in {time.monotonic() - began:.0f} s,",
          f"{sum(is_share(job, job.attempts()[-1]) for job in jobs)} on shares, {sum(len(job.attempts()) > 1 for job in jobs)} rerun")
    for title, seconds in (("waited on a node", waits.waited), ("while another had room", waits.needless),
                           ("did so after the restart", waits.excused)):
        print(f"{len(seconds)} {title}:", *(f"{job.id}{job.request}:{seconds[job.id]:.1f}s" for job in jobs if job.id in seconds))
    assert len(interrupted.attempts()) == 2
    for node in cluster.nodes:  # with lower counts, Slurm rejects large slices
        assert set(re.findall(r"unit:none:(\d+)", (node.dir / "log/sync.log").read_text())) == {"0"}
    check_devices(jobs, a100, off)
    check_charges(login, jobs)
    assert not FULL or len(waits.needless) <= 0.04 * COUNT
