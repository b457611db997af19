"""The plugin setting requests=all: GPU memory on any model, whole GPUs in mode auto, and shares."""
import json
import re

import pytest

from cluster import Cluster
from harness import PATIENCE, until
from probe import PROBE, devices, finished, gpus, seen

GIB = 1 << 30


@pytest.fixture
def cluster():
    with Cluster() as made:
        yield made.up("--all-requests")


def report(output):
    return json.loads(next(line for line in output.splitlines() if line.startswith("{")))


def start(cluster, *options):
    """A job that has run, and stays."""
    job = cluster.alice.submit("echo ready; sleep 600", "-t10", *options)
    until(lambda: "ready" in cluster.login.said(job), f"a job with {options} runs")
    return job


def test_memory_is_a_slice_or_a_limited_share(cluster):
    login, (a100, h200, rtx) = cluster.login, cluster.nodes
    for node, kind, least, most in ((a100, "MIG", 17, 20), (h200, "MIG", 17, 36), (rtx, "GPU", 17, 18)):
        job = cluster.alice.submit(f"srun {PROBE} && cat /proc/self/cgroup", "--gpu-mem=18G", "-w", node.name)
        output = finished(login, job)
        assert [uuid[:3] for uuid in devices(output)] == [kind]
        assert least * GIB <= report(output)["taken_bytes"] <= most * GIB, node.name
        assert f"/job_{job}/" in output
        assert node.findings() == ["no_plain_gpus"]
        assert node.run("divvy", "slurm", "conf", "--diff").stdout == ""
    until(lambda: login.run("sacct", "-Snow-1hours", "-aXnPo", "alloctres").stdout.count("gres/unit=2,gres/vram=18") == 3,
          "all are charged alike", every=0.3)
    for node in cluster.nodes:
        until(lambda: not node.leases(), f"{node.name} is free")
    assert not list((rtx.divvy.root / "run/divvy/shim").glob("pod.*"))
    done = cluster.bob.run("srun", "-w", rtx.name, *PROBE.split(), check=False)
    assert gpus(seen(done.stdout)[1]) == []
    assert "H200" in cluster.bob.run("srun", "--gpu-mem=100G", "divvy-probe").stdout


def test_a_job_is_pending_while_no_model_has_room(cluster):
    login, (a100, h200, rtx) = cluster.login, cluster.nodes
    shares = [start(cluster, "--gpu-mem=11G", "-w", rtx.name) for _ in range(2)]
    start(cluster, "--gpu-mem=45G", "-w", a100.name)  # takes all of its 80
    start(cluster, "--slice=whole", "-w", h200.name)
    job = cluster.bob.submit(PROBE, "--gpu-mem=2G")
    until(lambda: login.run("squeue", "-hj", job, "-o%r").stdout == "Resources\n", "it waits in Slurm's queue")
    login.run("scancel", shares[0])
    assert GIB <= report(finished(login, job))["taken_bytes"] <= 2 * GIB


def test_a_gpu_is_whole_or_partitioned_as_needed(cluster):
    login, (a100, h200, rtx) = cluster.login, cluster.nodes
    for option, node, kind in (("--slice=1g.10gb", a100, "MIG"), ("--gpus=1", a100, "GPU"), ("--gpu-mem=5G", a100, "MIG"),
                               ("--gres=gpu:1", h200, "GPU"), ("--gpus-per-node=1", rtx, "GPU")):
        output = finished(login, cluster.alice.submit(f"srun {PROBE}", option, "-w", node.name))
        assert [uuid[:3] for uuid in devices(output)] == [kind], option
    assert "H200" in cluster.bob.run("srun", "--slice=whole", "--gpu-mem=90G", "divvy-probe").stdout
    for options, advice in ((["--gres=gpu:1"], "--slice whole:1"), (["--gpu-mem=1T"], "no GPU here has 1024 GiB"),
                            (["--gpu-mem=18"], "a size with a unit"), (["--gres=vram:1G"], "number of GiB"),
                            (["--gres=vram"], "number of GiB"), (["--gres=room:a100_80:80"], "use --gpu-mem"),
                            (["--gres=gpu:a100:1"], "no types"), (["-n1", "--gpus-per-task=1"], "--slice whole:COUNT"),
                            (["--gpu-mem=5G", "--slice=1g.10gb"], "cannot be combined")):
        done = cluster.bob.run("srun", *options, "true", check=False)
        assert done.returncode and advice in done.stderr, options


def test_memory_is_charged_however_it_is_spelled(cluster):
    job = cluster.alice.submit(PROBE, "--hold")
    cluster.alice.run("scontrol", "update", f"jobid={job}", "TresPerNode=vram:80")  # sbatch would add the prefix gres
    cluster.alice.run("scontrol", "release", job)
    assert report(finished(cluster.login, job))["taken_bytes"] > 75 * GIB
    until(lambda: "gres/unit=8,gres/vram=80" in cluster.login.run("sacct", "-Snow-1hours", "-aXnPo", "alloctres").stdout, "it is charged", every=0.3)


def test_a_shared_gpu_adds_no_room_for_slices():
    with Cluster({"a100-80gb": "auto", "a100-80gb rtx4090": "auto shared"}) as cluster:
        login, (plain, mixed) = cluster.up("--all-requests").login, cluster.nodes
        assert [node.run("divvy", "slurm", "conf", "--diff").stdout for node in cluster.nodes] == ["", ""]
        assert mixed.findings() == ["no_plain_gpus"]
        large = start(cluster, "--gpu-mem=60G", "-w", mixed.name)
        assert "4090" in finished(login, cluster.bob.submit(PROBE, "--gpu-mem=20G", "-w", mixed.name))
        finished(login, cluster.bob.submit(PROBE, "--slice=2g.20gb", "-w", plain.name))
        job = cluster.bob.submit(PROBE, "--slice=2g.20gb", "-w", mixed.name)
        until(lambda: login.run("squeue", "-hj", job, "-o%r").stdout == "Resources\n", "it waits in Slurm's queue")
        login.run("scancel", large)
        finished(login, job)


def test_counts_follow_a_lasting_process_and_keep_their_totals():
    with Cluster({"a100-80gb": "auto"}) as cluster:
        login, (node,) = cluster.up("--all-requests").login, cluster.nodes
        configured = +login.gres(node.name)
        process = node.machine.program("stray")
        until(lambda: not login.gres(node.name)["unit:mem"], "the GPU leaves the counts", patience=70 + PATIENCE, every=0.5)
        node.systemctl("disable", "--now", "divvy-slurm-sync")
        process.kill()
        process.wait()
        node.systemctl("restart", "slurmd")
        until(lambda: login.gres(node.name)["unit:mem"], "slurmd has registered", every=0.3)
        node.systemctl("restart", "divvy-slurm-sync")
        until(lambda: +login.gres(node.name) == configured, "the padding is gone", every=0.3)
        node.systemctl("restart", "slurmd")  # larger totals would now drain the node
        finished(login, cluster.alice.submit(PROBE, "--slice=7g.80gb"))


def test_an_exclusive_job_pays_for_shared_gpus_as_for_others():
    """A GPU costs 64, and each of the 32 CPUs 1. The site begins as an earlier release has set it up."""
    with Cluster({"rtx4090:2": "shared"}) as cluster:
        login, (node,), conf = cluster.login, cluster.boot().configure("--all-requests").nodes, cluster.etc / "slurm.conf"

        def bill(*options):
            job = cluster.alice.submit("srun -n1 true", "--mem=100", *options)
            finished(login, job)
            return int(re.search(r"billing=(\d+)", login.run("squeue", "-htall", "-j", job, "-Otres-alloc:0").stdout)[1])

        conf.write_text(re.sub(r",(\w+/)?mig:surplus[-:=\d]*", "", conf.read_text()))
        cluster.start()
        assert "surplus_billed" in node.findings() and bill("--exclusive") == 32 + 46 * 8
        running = start(cluster, "--gpu-mem=5G")
        node.run("sh", "-c", "divvy slurm conf --diff | patch -d /etc/slurm -p1")
        login.systemctl("restart", "slurmctld")
        node.systemctl("restart", "slurmd")
        node.systemctl("restart", "divvy-slurm-sync")

        def serves():
            login.run("scontrol", "update", f"nodename={node.name}", "state=resume", check=False)
            return login.state(node.name) == "mixed"

        until(serves, "the node is in service", every=1)
        assert (login.jobs()[running], login.restarts()[running], node.findings()) == ("RUNNING", 0, ["no_plain_gpus"])
        login.run("scancel", running)
        assert (bill("--slice=whole"), bill("--gpu-mem=1G")) == (1 + 64, 1 + 8)
        assert bill("--exclusive", "--slice=whole") == bill("--exclusive", "--gpu-mem=5G") == 32 + 128
        assert "there is no slice surplus" in cluster.alice.run("srun", "--gres=mig:surplus:9", "true", check=False).stderr
        held = cluster.alice.submit("true", "--hold")
        for prefix in "", "gres", "xgres:", "xgres/", "gres:mig:whole:1, gres:", "gres/mig:whole:1, gres/":
            for field in "TresPerNode", "TresPerJob":
                change = f"{field}={prefix}mig:surplus:9"
                assert cluster.alice.run("scontrol", "update", f"job={held}", change, check=False).returncode, change
        for left in 1, 0:
            node.divvy.run("health", "out", f"gpu{left}")
            until(lambda: login.gres(node.name)["unit:mem"] == 23 * left, "the GPU leaves the counts", every=0.3)
            assert bill("--exclusive") == 32 + 64 * left
