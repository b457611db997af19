"""Plain GPUs beside Divvy's, on clusters that are set up by "Build a Slurm cluster".

DIVVY_SLURM_REQUESTS names a table to compare instead of REQUESTS. After a heading, the second of its tab-separated
columns has sbatch options for two nodes of four A100.
"""
import os
import pathlib
import re
import shlex

import pytest

import harness
from cluster import Cluster
from harness import PATIENCE, until
from node import rewrite
from probe import finished

REQUESTS = [
    "sbatch --gres=gpu", "sbatch --gres=gpu:a100:3 --mem=2G", "sbatch --gpus=8", "sbatch --gpus=a100:2 --cpus-per-gpu=3",
    "sbatch -N2 --ntasks-per-node=1 --gres=gpu:4", "sbatch -N2 --gpus-per-node=2 --mem-per-gpu=700M",
    "sbatch -N2 -n4 --ntasks-per-node=2 --gpus-per-task=2 -c3", "sbatch --gpus=2 --ntasks-per-gpu=2",
    "sbatch -n2 --gres=gpu:2 --gpu-bind=single:1", "sbatch -N2 --exclusive --mem=0 --gres=gpu:1", "sbatch -n2",
    "srun --gres=gpu:1", "srun -N2 -n2 --gpus-per-task=a100:1", "salloc --gpus=2",
    "sbatch --gres=gpu:4 -- --gres=gpu:1 --exact"]  # after --, the options of its step
# Appends one line: the variables about resources, and the GPUs that CUDA finds.
REPORT = """#!/bin/sh
gpus=$(divvy-probe | grep -oE '(GPU|MIG)-[-0-9a-f]+')
echo "$SLURMD_NODENAME ${SLURM_STEP_ID:-batch} $SLURM_PROCID" $gpus \\
    $(env | grep -E '^(CUDA|NVIDIA|ROCR|GPU|SLURM\\w*(GPU|CPU|MEM|TASKS|RES|NODES))' | sort) >>"$1"
"""


def requests():
    table = os.environ.get("DIVVY_SLURM_REQUESTS")
    rows = pathlib.Path(table).read_text().splitlines()[1:] if table else []
    return sorted({"sbatch " + row.split("\t")[1] for row in rows}) if table else REQUESTS


def wait_until_empty(cluster):
    until(lambda: not cluster.login.run("squeue", "-h").stdout, "the queue is empty", patience=2 * PATIENCE, every=0.2)


def observe(cluster, request):
    """Runs a request on the idle cluster. Returns its allocation, and the reports of its script and tasks."""
    alice, log = cluster.alice, cluster.alice.home / "reports"
    (alice.home / "report").write_text(REPORT)
    (alice.home / "report").chmod(0o755)
    log.unlink(missing_ok=True)
    job, _, step = request.partition(" -- ")
    task = "./report reports"
    alice.shell({"sbatch": f"{job} --wrap '{task} && srun {step} {task}'", "salloc": f"{job} srun {task}",
                 "srun": f"{job} {task}"}[job.split()[0]])
    wait_until_empty(cluster)
    shown = cluster.login.run("scontrol", "show", "job", "-d", max(cluster.login.jobs())).stdout
    assert "JobState=COMPLETED" in shown, request
    return re.findall(r"\b(?:NumCPUs|CPU_IDs|Mem)=\S+|gpu[:\w]*\(IDX.*?\)", shown), sorted(log.read_text().splitlines())


def strip_divvy(cluster):
    """Leaves the Slurm of servers that have only the plain GPUs."""
    conf = cluster.etc / "slurm.conf"
    text = re.sub(r"^(JobSubmitPlugins|PrologFlags)=.*\n| Features=\S+", "", conf.read_text(), flags=re.M)
    rewrite(conf, re.sub(r",(gres/)?(mig|unit|vram|room)\b[^,\s]*", "", text, flags=re.I))
    for name in ("plugstack.conf", "job_submit.lua"):
        (cluster.etc / name).unlink()
    for node in cluster.nodes:
        node.systemctl("disable", "--now", "divvy-slurm-sync")
        node.systemctl("disable", "--now", "slurmd")
        node.divvy.kill()
    cluster.login.systemctl("disable", "--now", "slurmctld")
    cluster.login.run("slurmctld", "-c")
    for node in cluster.nodes:
        node.systemctl("restart", "slurmd")
    cluster.settled()


def test_requests_get_the_same_as_without_divvy():
    with Cluster({"a100-80gb:5": "whole whole whole whole auto", "a100-80gb:4": "whole"}) as cluster:
        cluster.boot().grow()
        with_divvy = {request: observe(cluster, request) for request in requests()}
        strip_divvy(cluster)
        for request, (allocation, reports) in with_divvy.items():
            assert all((" GPU-" in line) == ("gpu" in request) for line in reports), request
            without = observe(cluster, request)
            if "gpu" not in request:  # nothing hides the fifth GPU now
                without = without[0], [re.sub(r" GPU-\S+", "", line) for line in without[1]]
            assert (allocation, reports) == without, request


def test_divvys_gpus_come_with_as_many_cpus_as_plain_ones():
    """DefCpuPerGPU is 8. The A30 has half as many memory units as an A100."""
    with Cluster([("a100-80gb:2", "auto"), ("a100-80gb:2", "auto"), ("a30", "auto")]) as cluster:
        cluster.boot().grow()
        expected = {
            "sbatch --gres=gpu:2": 16, "sbatch -N2 --gres=gpu:2": 16, "sbatch -N2 -n2 --gres=gpu:2": 16,
            "sbatch -N2 -n4 --gres=gpu:2": 16, "sbatch -n4 --gres=gpu:2": 16,
            "sbatch -N2 --ntasks-per-node=1 --gres=gpu:2": 16, "sbatch -N2 --ntasks-per-node=2 --gpus=4": 16,
            "sbatch -n4 --ntasks-per-node=2 --gres=gpu:2": 16, "sbatch --ntasks-per-node=3 --gres=gpu:2": 15,
            "sbatch -N2 --ntasks-per-node=1 --gpus-per-node=2 --cpus-per-gpu=6": 12,
            "sbatch -N2 --ntasks-per-node=1 --gres=gpu:2 -c3": 3, "sbatch --ntasks-per-node=3 --slice=2g.20gb": 3,
            "sbatch --ntasks-per-node=1 --gpu-mem=30G": 4, "srun --slice=3g.40gb": 4, "srun -N2 --slice=3g.40gb": 4,
            "srun -n2 --slice=3g.40gb": 4, "srun -N2 --ntasks-per-node=2 --slice=3g.40gb": 4,
            "salloc --ntasks-per-node=1 --slice=3g.40gb": 4}
        found = {request: set(re.findall(r"SLURM_CPUS_ON_NODE=(\d+)", " ".join(observe(cluster, request)[1]))) for request in expected}
        assert found == {request: {str(cpus)} for request, cpus in expected.items()}
        uneven = re.findall(r"SLURM_JOB_CPUS_PER_NODE=(\S+)", " ".join(observe(cluster, "sbatch -N2 -n3 --gres=gpu:2")[1]))
        assert set(uneven) in ({"16(x2)"}, {"16,8"})  # Slurm 24.11 allocates only the CPUs of the tasks
        assert "A30" in cluster.alice.run("divvy", "run", "--gpus=1", "--gpu-type=a30", "divvy-probe").stdout


def field(cluster, job, letter):
    return cluster.login.run("squeue", "-htall", "-j", job, f"-o%{letter}").stdout.strip()


def start(user, *options):
    job = user.submit("echo ready; sleep 900", *options)
    until(lambda: "ready" in user.cluster.login.said(job), f"a job with {options} runs")
    return job


def submit(user, options):
    return int(user.run("divvy", "submit", *options.split(), "--", "divvy-probe").stdout)


class TestBothKinds:
    @pytest.fixture(scope="class")
    def site(self):
        with Cluster({"a100-40gb:2": "whole", "h200-141gb:2": "whole", "a100-80gb:3": "whole auto auto"}) as cluster:
            cluster.nodes[0].config.write_text("accounts: {lab: {users: [alice]}, course: {users: [bob], user_limits: {memory: 1}}}\n")
            yield cluster.boot().grow()

    @pytest.fixture
    def cluster(self, site):
        yield site
        site.login.run("scancel", "--partition=main")
        wait_until_empty(site)

    @pytest.mark.parametrize("page", ["cluster.md", "slurm.md"])
    def test_the_first_example_prints_what_the_page_shows(self, cluster, page):
        text = (harness.SOURCE / "docs/admin" / page).read_text()
        example = re.search(r"```console\n(.*?)```", text, re.S)[1]
        for command, output in re.findall(r"\$ (.*)\n(.*\n)", example):
            assert cluster.alice.shell(command).stdout == output.replace("gpu03", cluster.nodes[2].name)

    @pytest.mark.parametrize("options, model, count", [
        ("--gpus 1", "", 1), ("--gpus 2 --gpu-type h200", "H200", 2), ("--gpus 1 --gpu-type a100-40gb", "40GB", 1),
        ("--gpus 2 --gpu-mem 60G", "H200", 2), ("--gpu-mem 60G", "H200|80GB", 1), ("--gpu-mem 100G", "H200", 1)])
    def test_whole_gpus_are_plain(self, cluster, options, model, count):
        output = cluster.alice.shell(f"divvy run {options} -- sh -c 'printenv SLURM_STEP_GPUS && divvy-probe'").stdout
        assert len(re.findall(f"(?:{model}).* GPU-", output)) == count

    def test_a_job_that_cannot_run_on_plain_gpus_gets_divvys(self, cluster):
        cluster.login.run("scontrol", "create", "partition=small", f"nodes={cluster.nodes[2].name}", "DefMemPerCPU=100")
        job = submit(cluster.alice, "--gpus 2 --hold --partition small")
        assert "mig:whole:2" in field(cluster, job, "b")
        cluster.login.run("scancel", job)
        assert cluster.alice.shell("divvy run --gpus 2 --partition small -- divvy-probe").stdout.count(" GPU-") == 2

    @pytest.mark.parametrize("before, after, device", [
        ("--gpu-mem 100G", "--gpu-mem 30G", "MIG 3g.40gb"), ("--gpu-mem 30G", "--gpu-mem 100G", "H200"),
        ("--gpus 1", "--gpu-mem 100G", "H200")])
    def test_a_change_takes_effect_or_is_refused(self, cluster, before, after, device):
        job = submit(cluster.alice, f"--hold {before}")
        refused = "30G" in before + after and field(cluster, job, "b").startswith("gres:")  # before Slurm 23.11
        assert ("submit it again" in cluster.alice.shell(f"divvy change {job} {after}", check=not refused).stderr) == refused
        assert (device in cluster.alice.shell(f"divvy release {job}; divvy wait {job}; divvy logs {job}").stdout) != refused

    @pytest.mark.parametrize("before, cpus", [("--gpu-mem 9G", 4), ("--gpu-mem 18G", 4), ("--gpu-mem 9G --cpus 2", 2), ("--gpus 1", 4)])
    def test_default_cpus_grow_with_a_changed_request(self, cluster, before, cpus):
        job = submit(cluster.alice, f"--hold {before}")
        refused = field(cluster, job, "b").startswith("gres:gpu")  # before Slurm 23.11
        cluster.alice.shell(f"divvy change {job} --gpu-mem 30G", check=not refused)
        cluster.alice.shell(f"divvy release {job}; divvy wait {job}")
        assert f"cpu={8 if refused else cpus}," in cluster.login.run("squeue", "-htall", "-j", job, "-Otres-alloc:200").stdout

    def test_the_constraint_of_a_script_is_not_replaced(self, cluster):
        script = shlex.quote("#!/bin/sh\n#SBATCH -C divvy_gpumem40\ntrue")
        done = cluster.alice.shell(f"echo {script} >job.sh; divvy submit --gpu-mem 100G job.sh", check=False)
        assert done.returncode and "--constraint=divvy_gpumem141" in done.stderr

    def test_training_stays_pending_until_all_its_gpus_are_free(self, cluster):
        start(cluster.alice, "--slice=3g.40gb")
        blocker = start(cluster.alice, "--gres=gpu:1", "-w", cluster.nodes[2].name)
        job = cluster.alice.submit("srun divvy-probe", "-N3", "--gres=gpu:1")
        until(lambda: field(cluster, job, "r") == "Resources", "it waits in Slurm's queue", every=0.3)
        cluster.login.run("scancel", blocker)
        assert finished(cluster.login, job).count(" GPU-") == 3

    @pytest.mark.parametrize("first, second", [("--gres=gpu:1", "--slice=1g.10gb"), ("--slice=1g.10gb", "--gres=gpu:1")])
    def test_one_limit_covers_both_kinds(self, cluster, first, second):
        running, job = start(cluster.bob, first), cluster.bob.submit("divvy-probe", second)
        until(lambda: field(cluster, job, "r") == "AssocGrpBilling", "the limit holds the second job", every=0.3)
        cluster.login.run("scancel", running)
        finished(cluster.login, job)

    def test_a_refusal_says_what_to_do(self, cluster):
        for user, options, text in ((cluster.carol, "--gpus 1", "sacctmgr add user"), (cluster.alice, "--partition none", "sinfo lists"),
                                    (cluster.alice, "--gpu-mem 900G", "no GPU here has 900 GiB\n")):
            assert text in user.shell(f"divvy submit {options} -- true", check=False).stderr

    def test_small_jobs_pass_pending_training_in_their_own_partition(self, cluster):
        cluster.follow_page("Add a partition")
        cluster.follow_page("Set up the cluster", slice(3, 4))
        cluster.settled()
        alice, training = cluster.alice, ("--gres=gpu:1", "--time=60", "-N3")
        start(alice, *training)
        alice.submit("true", *training)
        behind = submit(alice, "--slice 3g.40gb")
        until(lambda: "shorter --time" in alice.run("divvy", "why", behind).stdout, "the small job waits behind training", every=0.3)
        job = start(alice, "--slice=3g.40gb", "--partition=small")
        allocated = alice.run("squeue", "-hj", job, "-Otres-alloc:0").stdout.strip().split(",")
        alice.run("scancel", job)
        assert {"cpu=4", "mem=2000M", "billing=4"} <= set(allocated)
        assert "QOSMaxGRESPerJob" in alice.shell("sbatch -p small --gres=gpu:1 --wrap true", check=False).stderr


def test_a_cluster_of_only_plain_gpus_serves_types_and_sizes():
    with Cluster({"l4": "whole", "h200-141gb": "whole"}) as cluster:
        cluster.boot().grow()
        for options, model in (("--gpu-mem 30G", "H200"), ("--gpus 1 --gpu-type h200", "H200"), ("--gpu-mem 2G --gpu-type l4", "L4")):
            assert model in cluster.alice.shell(f"divvy run {options} -- divvy-probe").stdout
        assert [node.run("divvy", "slurm", "conf", "--diff").stdout for node in cluster.nodes] == ["", ""]


def test_a_released_cluster_is_converted_while_another_node_works():
    with Cluster({"a100-80gb:3": "auto", "a100-80gb:2": "auto"}) as cluster:
        login, (changed, other), alice = cluster.boot().grow().login, cluster.nodes, cluster.alice
        script, functions = login.dir / "slurm/job_submit.lua", "local all_requests ="
        released = (harness.SOURCE / "tests/released/baa5cb93/generated/slurm/job_submit.lua").read_text()
        script.write_text(script.read_text().split(functions)[0] + functions + released.split(functions)[1])
        cluster.follow_page("Set up the cluster", slice(3, 4))
        cluster.settled()
        assert sorted(changed.findings()) == ["no_plain_gpus", "old_script"]
        running = [start(alice, request, "-w", other.name) for request in ("--slice=2g.20gb", "--gres=gpu:1")]
        alice.run("srun", "-w", changed.name, "--slice=1g.10gb", "true")  # it leaves a GPU in MIG mode
        login.run("scontrol", "update", f"nodename={changed.name}", "state=drain", "reason=test")
        pending = alice.submit("srun divvy-probe", "--gres=gpu:3")

        cluster.follow_page("Change the division", slice(1))
        cluster.follow_page("Set up the cluster", slice(3, 4))
        assert cluster.follow_page("Change the division", slice(1, None)).endswith(f"nothing found\n{pending} alice\n")
        assert finished(login, alice.submit("srun divvy-probe", "--gres=gpu:3")).count(" GPU-") == 3
        assert [(login.jobs()[job], login.restarts()[job]) for job in running] == [("RUNNING", 0)] * 2
        assert [(node.findings(), node.run("divvy", "slurm", "conf", "--diff").stdout) for node in cluster.nodes] == [([], "")] * 2
        assert alice.run("srun", "--gres=gpu:a100:2", "divvy-probe").stdout.count(" GPU-") == 2
        assert "MIG" in alice.run("srun", "--gpu-mem=9G", "divvy-probe").stdout
