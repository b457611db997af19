"""A site with static slices is converted node by node, and its users' requests and its own rules keep working."""
import collections
import json
import re

import pytest

from cluster import SETTINGS, Cluster
from harness import SOURCE, until
from node import BASICS, CGROUP_CONF
from probe import finished

ONE, TWO, THREE = "a100_1g.10gb", "a100_2g.20gb", "a100_3g.40gb"
# The types and profiles of each node's gpu0. The first node also has a plain GPU.
LAYOUTS = [{THREE: "3g.40gb", TWO: "2g.20gb", ONE: "1g.10gb"}, {ONE: "1g.10gb"}, {"small": "1g.10gb"}]
SITE_FILES = {
    "cgroup.conf": CGROUP_CONF,
    "job_submit.lua": """function slurm_job_submit(job)
  local all = (job.tres_per_node or '') .. (job.tres_per_job or '') .. (job.tres_per_task or '')
  job.comment = all:match('gpu[^,]*') or ''
  assert(job.name ~= 'faulty')
  if job.name == 'scratch' then job.tres_per_node = job.tres_per_node .. ',' .. all:match('^gres.') .. 'scratch:1' end
  if all:find('gpu') or job.ntasks_per_tres ~= slurm.NO_VAL16 then return slurm.SUCCESS end
  slurm.log_user('this partition is for jobs with a GPU')
  return slurm.ERROR
end
function slurm_job_modify() return slurm.SUCCESS end
""",
    "cli_filter.lua": """function slurm_cli_setup_defaults() return slurm.SUCCESS end
function slurm_cli_post_submit() return slurm.SUCCESS end
function slurm_cli_pre_submit(options)
  assert(not (options['job-name'] or ''):find('^faulty'), 'a fault of the site')
  return options['job-name'] == 'forbidden' and slurm.ERROR or slurm.SUCCESS
end
return slurm.SUCCESS
"""}
SEE = """#!/bin/sh
echo "saw|$SLURMD_NODENAME|$SLURM_GPUS_ON_NODE|$CUDA_VISIBLE_DEVICES|$(divvy-probe | grep -E '(MIG|GPU)-' | tr '\\n' ' ')"
"""


def make_static_slices(node, layout):
    """Returns their lines of gres.conf."""
    lines, known, profiles = "", set(), []
    for name, profile in layout.items():
        profiles.append(profile)
        node.run("sh", "-c", f"echo 'gpus: [{{gpu: gpu0, slices: [{', '.join(profiles)}]}}]' | divvy layout apply - --yes")
        shown = node.run("grep", "-rh", "DeviceFileMinor", "/proc/driver/nvidia/capabilities/gpu0").stdout
        minors = set(re.findall(r"\d+", shown))
        files = "".join(f",/dev/nvidia-caps/nvidia-cap{minor}" for minor in sorted(minors - known, key=int))
        lines, known = f"{lines}NodeName={node.name} Name=gpu Type={name} MultipleFiles=/dev/nvidia0{files}\n", minors
    return lines


def write_site(cluster):
    mixed, _, h100 = cluster.nodes
    conf = BASICS.replace("CR_Core", "CR_Core_Memory") + SETTINGS.replace("gres/gpu", f"gres/gpu,gres/gpu:a100,gres/gpu:{ONE}").replace("=gpu", "=gpu,scratch")
    gres = ""
    for node, layout, feature in zip(cluster.nodes, LAYOUTS, ("old", "new", "fast")):
        gres += make_static_slices(node, layout)
        types = "".join(f"gpu:{name}:1," for name in [*layout, *["a100"] * (node is mixed)])
        conf += f"NodeName={node.name} CPUs=32 RealMemory=64000 Features={feature} Gres={types}scratch:9\n"
    conf += f"""JobSubmitPlugins=lua
CliFilterPlugins=lua
PartitionName=DEFAULT DefMemPerCPU=100 TRESBillingWeights=GRES/gpu:{ONE}=10,GRES/gpu:a100=80
PartitionName=main Default=YES Nodes=ALL
PartitionName=mig Nodes={h100.name}
"""
    gres += f"NodeName={mixed.name} Name=gpu Type=a100 File=/dev/nvidia1\n"
    for name, text in {**SITE_FILES, "slurm.conf": conf, "gres.conf": gres}.items():
        (cluster.etc / name).write_text(text)
    (cluster.alice.home / "see").write_text(SEE)
    (cluster.alice.home / "see").chmod(0o755)


def patch(node, options=""):
    """Returns the notes."""
    done = node.run("bash", "-eo", "pipefail", "-c", f"divvy slurm conf --diff {options} | patch -d /etc/slurm -p1")
    return " ".join(done.stderr.split())


def convert(node):
    node.divvy.run("pool", "gpu0", "slurm")
    node.divvy.run("mode", "gpu0", "auto")
    return patch(node)


def restart(cluster):
    def serves(node):
        cluster.login.run("scontrol", "update", f"nodename={node.name}", "state=resume", check=False)
        return cluster.login.state(node.name) in ("idle", "mixed")

    cluster.login.systemctl("restart", "slurmctld")
    for node in cluster.nodes:
        node.systemctl("restart", "slurmd")
    until(lambda: all(map(serves, cluster.nodes)), "all nodes are in service", every=1)


def shown(cluster, job, field):
    return cluster.login.run("squeue", "-htall", "-j", job, f"-O{field}:0").stdout.strip()


@pytest.fixture(scope="module")
def converted():
    with Cluster([("a100-80gb:2", "auto"), ("a100-80gb", "auto"), ("h100-80gb-sxm", "auto")]) as cluster:
        mixed, other, h100 = cluster.boot().nodes
        for node in cluster.nodes:
            node.divvy.run("pool", "all", "off")
        write_site(cluster)
        cluster.start_accounting()
        for words in ("cluster test", "account lab", "user alice,bob account=lab"):
            cluster.login.run("sacctmgr", "-i", "add", *words.split())
        convert(mixed)
        restart(cluster)

        static = cluster.alice.submit("printenv SLURMD_NODENAME SLURM_JOB_GPUS", f"--gres=gpu:{ONE}:1")
        assert finished(cluster.login, static).split() == [other.name, "0"]
        running = cluster.alice.submit("echo ready; sleep 900", f"--gres=gpu:{TWO}:1,gpu:a100:1")
        until(lambda: "ready" in cluster.login.said(running), "a job runs on the converted node")
        typed, untyped, _ = (cluster.alice.submit("true", "--hold", *options.split())
                             for options in (f"--gpus={ONE}:1", "-pmig --gres=gpu:1", "--gres=gpu:1"))
        convert(other)
        assert sorted(map(int, re.findall(r"(\d+) \(alice\)", convert(h100)))) == [typed, untyped]
        restart(cluster)
        assert (cluster.login.jobs()[running], cluster.login.restarts()[running]) == ("RUNNING", 0)
        cluster.login.run("scancel", "--user=alice")
        yield cluster


@pytest.fixture
def cluster(converted):
    yield converted
    converted.login.run("scancel", "--user=alice")


def run(cluster, request):
    """For each task: its model and profile, SLURM_GPUS_ON_NODE, and CUDA_VISIBLE_DEVICES. After --, sbatch has its script."""
    options, _, script = request.partition(" -- ")
    if script:
        output = finished(cluster.login, cluster.alice.submit(script, *options.split()[1:]))
    else:
        done = cluster.alice.shell(request)
        output = done.stdout + done.stderr
    assert "error" not in output
    return [(" ".join(re.findall(r"[AH]100|\dg\.\d+gb", device)[:2]), int(count), [(node, one) for one in visible.split(",")])
            for node, count, visible, device in re.findall(r"saw\|(.*?)\|(.*?)\|(.*?)\|(.*)", output)]


@pytest.mark.parametrize("request_, device", [
    (f"sbatch --gres=gpu:{ONE}:1 -- ./see", "A100 1g.10gb"),
    (f"sbatch --gpus={THREE}:1 -- ./see", "A100 3g.40gb"),
    (f"sbatch --gpus-per-node={TWO}:1 -- ./see", "A100 2g.20gb"),
    (f"sbatch -n1 -c2 --gpus-per-task={ONE}:1 -- srun ./see", "A100 1g.10gb"),
    (f"sbatch --gres=gpu:{ONE}:1 -- srun --gres=gpu:{ONE}:1 ./see", "A100 1g.10gb"),
    (f"sbatch --gpus={TWO}:1 -- srun --gpus=1 ./see", "A100 2g.20gb"),
    (f"srun --gres=scratch:1,gpu:{ONE}:1 ./see", "A100 1g.10gb"),
    (f"salloc --gpus={THREE}:1 srun ./see", "A100 3g.40gb"),
    (f"salloc --gres=gpu:{ONE}:2 srun --gpus=1 ./see", "A100 1g.10gb"),
    ("sbatch --gres=gpu:small -C old|fast -- ./see", "H100 1g.10gb"),
    (f"sbatch --gpus={ONE}:1 --mem-per-gpu=200 --cpus-per-gpu=2 -- srun --gpus=1 ./see", "A100 1g.10gb"),
    ("srun --gpus=small:1 ./see", "H100 1g.10gb"),
    ("srun --gres=gpu:4g.40gb:1 -C fast ./see", "H100 4g.40gb"),
    ("sbatch -p mig --gres=gpu:1 -- srun --gres=gpu:1 ./see", "H100 1g.10gb"),
    ("srun -p mig --gpus=1 ./see", "H100 1g.10gb"),
    ("salloc --gres=gpu:1 srun --gpus=1 ./see", "A100"),
    (f"sbatch --gres=gpu:a100:1,gpu:{ONE}:1 -- srun --gres=gpu:1 ./see", "A100")])
def test_a_request_gets_its_profile_and_model(cluster, request_, device):
    assert [task[:2] for task in run(cluster, request_)] == [(device, 1)]


def test_the_example_prints_what_the_page_shows(cluster):
    page = (SOURCE / "docs/admin/slurm.md").read_text().split("## Convert static MIG slices")[1]
    command, output = re.search(r"```console\n\$ (.*)\n(.*\n)", page).groups()
    assert cluster.alice.shell(command).stdout == output


def parallel_steps(option):
    meet = "echo >>met$SLURM_JOB_ID; until [ $(wc -l <met$SLURM_JOB_ID) = 2 ]; do sleep 0.2; done"
    return f"sbatch -N1 -n2 --gres=gpu:{ONE}:2 -- for i in 1 2; do srun -n1 --exact {option} sh -c './see; {meet}' & done; wait"


@pytest.mark.parametrize("request_, tasks, each", [
    (parallel_steps(f"--gres=gpu:{ONE}:1"), 2, 1), (parallel_steps("--gpus=1"), 2, 1),
    (parallel_steps("--gpus=1").replace("-N1", "-N1 --mem-per-gpu=300 --cpus-per-gpu=2"), 2, 1),
    (f"sbatch -n3 --gpus-per-task={ONE}:1 -- srun ./see", 3, 1),
    (f"sbatch -N1 -n2 --gres=gpu:{ONE}:2 -- srun --gpus-per-task=1 ./see", 2, 1),
    (f"srun -n2 -c2 --gpus-per-task={ONE}:2 ./see", 2, 2),
    (f"sbatch -N2 -n4 --gpus-per-task={ONE}:1 -- srun ./see", 4, 1),
    (f"srun -N2 --gpus={ONE}:4 ./see", 2, 2)])
def test_steps_and_tasks_divide_the_slices(cluster, request_, tasks, each):
    seen = [visible for _, _, visible in run(cluster, request_)]
    assert list(map(len, seen)) == [each] * tasks and len(set(sum(seen, []))) == each * tasks


@pytest.mark.parametrize("command", ["srun {} ./see", "salloc {} srun ./see", "sbatch {} -- srun ./see"])
@pytest.mark.parametrize("options, allocation, tasks_of_slices", [
    (f"--gres=gpu:{ONE}:2 --mem-per-gpu=1G --cpus-per-gpu=3", "cpu=6,mem=2G", [1, 1]),
    (f"-n2 --gpus-per-task={ONE}:1 --mem-per-gpu=300 --cpus-per-gpu=2", "cpu=4,mem=600M", [1, 1]),
    (f"--gpus={ONE}:2 --ntasks-per-gpu=2 --cpus-per-gpu=4", "cpu=8,mem=800M", [2, 2]),
    (f"-N2 --gres=gpu:{ONE}:1 --ntasks-per-gpu=3 --mem-per-gpu=200", "cpu=6,mem=400M", [3, 3])])
def test_options_per_gpu_count_for_each_slice(cluster, command, options, allocation, tasks_of_slices):
    seen = collections.Counter(one for _, _, visible in run(cluster, command.format(options)) for one in visible)
    assert list(seen.values()) == tasks_of_slices
    assert shown(cluster, max(cluster.login.jobs()), "tres-alloc").startswith(allocation)


@pytest.mark.parametrize("request_, tasks", [
    ("srun -pmig -n4 --ntasks-per-gpu=2 ./see", 4), ("sbatch -pmig -n4 --ntasks-per-gpu=2 -- srun ./see", 4),
    (f"sbatch -n3 --gpus={ONE}:2 --cpus-per-gpu=2 -- srun -n1 --gpus=2 ./see", 1),
    (f"sbatch --gpus={ONE}:2 --ntasks-per-gpu=2 -c2 -- srun ./see", 4),
    (f"sbatch -N1 -n4 --gres=gpu:{ONE}:2 -- srun --ntasks-per-gpu=2 --mem-per-gpu=50 --cpus-per-gpu=2 ./see", 4),
    (f"salloc --gpus={ONE}:2 --mem-per-gpu=300 --cpus-per-gpu=2 srun -n2 -c1 --mem=50 ./see", 2),
    (f"sbatch --gpus={ONE}:2 --ntasks-per-gpu=2 -- srun --gpus=1 ./see", 2),
    ("salloc --gpus=a100:1 --ntasks-per-gpu=2 --mem-per-gpu=300 srun ./see", 2)])
def test_a_step_has_its_own_options_per_gpu(cluster, request_, tasks):
    assert len(run(cluster, request_)) == tasks


def test_each_component_of_a_job_gets_its_own_type(cluster):
    seen = run(cluster, f"srun --gres=gpu:{TWO}:1 ./see : --gpus=small:1 ./see")
    assert sorted(task[0] for task in seen) == ["A100 2g.20gb", "H100 1g.10gb"]


def test_a_refusal_gives_its_reason(cluster):
    for request, reason in ((f"sbatch -N2 --gpus={ONE}:3 --wrap", "3 slices cannot be divided among 2 nodes"),
                            (f"srun -N2 -n3 --gpus-per-task={ONE}:1", "3 tasks cannot be divided among 2 nodes"),
                            (f"srun --gres=gpu:{ONE}:1,gpu:a100:1 --ntasks-per-gpu=2", "use --ntasks-per-node"),
                            (f"sbatch --gpus={ONE}:1 -C fast --wrap", "configuration is not available"),
                            ("srun", "for jobs with a GPU"), (f"srun -J forbidden --gpus={ONE}:1", "cli_filter")):
        done = cluster.alice.shell(f"{request} true", check=False)
        assert done.returncode and reason in done.stderr, request


def test_an_update_changes_the_model_and_keeps_the_constraint(cluster):
    job = cluster.alice.submit("./see", "--hold", f"--gres=gpu:{ONE}:1", "-C", "old")
    cluster.alice.run("scontrol", "update", f"job={job}", "features=new|fast")
    assert shown(cluster, job, "Feature") == "new|fast&divvy_model_a100_80"
    cluster.alice.run("scontrol", "update", f"job={job}", "gres=gpu:small:1")
    assert shown(cluster, job, "Feature") == "new|fast&divvy_model_h100_80"
    cluster.alice.run("scontrol", "release", job)
    assert re.search("H100.*1g.10gb", finished(cluster.login, job))
    job = cluster.alice.submit("./see", "--hold", f"--gpus={ONE}:1")
    cluster.alice.shell(f"scontrol update job={job} gres=gpu:{THREE}:1; scontrol release {job}")
    assert re.search("A100.*3g.40gb", finished(cluster.login, job))


def test_the_sites_function_sees_slices_as_gpus_and_its_changes_stay(cluster):
    for request, seen in (("--slice=2g.20gb", f"gpu:{TWO}:1"), ("--gres=mig:4g.40gb:1", "gpu:4g.40gb:1"),
                          ("--gres=gpu:small:2", "gpu:small:2")):
        job = int(cluster.alice.run("srun", "-J", "scratch", request, "printenv", "SLURM_JOB_ID").stdout)
        gres = shown(cluster, job, "tres-per-node")
        assert shown(cluster, job, "Comment") == seen and "scratch" in gres and "gpu" not in gres


def test_a_job_gets_its_slice_despite_errors_in_the_sites_scripts(cluster):
    # Newer releases refuse a job after an error in job_submit.lua.
    name = "faulty" if " 22.05" in cluster.login.run("srun", "-V").stdout else "faulty-filter"
    for request in (f"--gpus={TWO}:1", "--slice=2g.20gb"):
        done = cluster.alice.run("srun", "-J", name, request, "sh", "-c", "echo $SLURM_JOB_ID; divvy-probe")
        assert "MIG 2g.20gb" in done.stdout and "a fault of the site" in done.stderr
        assert "gres/unit=2," in shown(cluster, done.stdout.split()[0], "tres-alloc")


def test_slices_and_exclusive_jobs_are_billed_by_the_sites_weights(cluster):
    for options, billing in ((f"--gres=gpu:{ONE}:1", 10), ("--slice=7g.80gb", 80), ("--gres=gpu:1 --exclusive", 160)):
        job = cluster.alice.submit("true", *options.split())
        finished(cluster.login, job)
        assert f"billing={billing}," in shown(cluster, job, "tres-alloc")


def test_the_check_names_each_limit_until_its_commands_have_run(cluster):
    login, node = cluster.login, cluster.nodes[0]

    def check():
        done = node.run("divvy", "slurm", "check", "--json", check=False)
        return done.returncode, json.loads(done.stdout)["findings"]

    for words in ("add qos strict MinTRESPerJob=gres/gpu=1 MaxTRESPerUser=gres/gpu=1", "modify user alice set qos+=strict",
                  "modify account lab set MaxTRESPerJob=gres/gpu=20", f"modify user bob set GrpTRES=gres/gpu:{ONE}=2",
                  "add user bob account=lab partition=mig GrpTRESMins=gres/gpu=2048", "modify account root set GrpTRES=gres/gpu=50"):
        login.run("sacctmgr", "-i", *words.split())
    status, found = check()
    assert (status, [one["id"] for one in found]) == (10, ["minimum_blocks_slices"] + ["limit_misses_slices"] * 5)
    notes = patch(node)
    for one in found:
        assert one["next"][0] in notes
        login.run("sh", "-c", one["next"][0])
    assert check() == (0, [])
    assert sorted(login.run("sacctmgr", "-nP", "show", "assoc", "user=bob", "format=partition,grptres,grptresmins").stdout.split()) == [
        "mig||gres/gpu=2048,gres/unit:mem=16384", f"|gres/gpu:{ONE}=2,gres/mig:1g.10gb=2|"]
    jobs = [cluster.alice.submit("sleep 900", "--qos=strict", request) for request in ("--slice=7g.80gb", f"--gres=gpu:{ONE}:1")]
    until(lambda: login.jobs()[jobs[0]] == "RUNNING" and "QOSMaxGRES" in shown(cluster, jobs[1], "Reason"), "one of two runs", every=0.5)

    login.systemctl("disable", "--now", "slurmdbd")
    status, found = check()
    cluster.start_accounting()
    assert (status, [one["id"] for one in found]) == (0, ["limits_unread"])


def test_a_released_setup_takes_the_patch_without_losing_a_job():
    with Cluster({"a100-80gb:2": "auto whole"}) as cluster:
        login, (node,), conf = cluster.login, cluster.boot().configure().nodes, cluster.etc / "slurm.conf"
        conf.write_text(conf.read_text().replace(",gres/mig,gres/unit:mem", "").replace("GRES/unit:mem", "GRES/unit"))
        script, functions = cluster.etc / "job_submit.lua", "local all_requests ="
        released = (SOURCE / "tests/released/a5f721b2/generated/slurm/job_submit.lua").read_text()
        script.write_text(script.read_text().split("-- The types of former")[0] + functions + released.split(functions)[1])
        cluster.start()
        assert sorted(node.findings()) == ["old_script", "padding_billed"]
        jobs = [cluster.alice.submit("echo ready; until [ -e go ]; do sleep 1; done; srun divvy-probe", request)
                for request in ("--gres=gpu:1", "--slice=4g.40gb", "--gres=gpu:4g.40gb:1")]
        until(lambda: all(map(login.said, jobs[:2])), "two jobs run, and the third waits", every=0.3)
        patch(node)
        cluster.restart()
        (cluster.alice.home / "go").touch()
        assert ["MIG 4g.40gb" in finished(login, job) for job in jobs] == [False, True, True]
        assert node.findings() == [] and "CliFilter" not in conf.read_text()
