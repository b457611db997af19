"""The reference server slurm-site: a Slurm that works gives 2 of its 8 GPUs to Divvy, by the guide's commands."""
import concurrent.futures
import itertools
import json
import random
import re
import shutil
import time

import pytest

import harness
from harness import until
from host import FULL
from node import BASICS, CGROUP_CONF, HERE, PARTITION, Node, install_plugin, require_slurm
from probe import PROBE, capabilities, finished, gpus, seen

JOBS = 100 if FULL else 20
RESTARTS = max(1, JOBS // 20)
AS_USER = "setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"
REQUESTS = {"--slice=1g.10gb": 1, "--slice=2g.20gb": 1, "--slice=3g.40gb": 1, "--slice=4g.40gb": 1,
            "--slice=7g.80gb": 1, "--gres=mig:1g.10gb:3": 3, "--slice=3g.40gb,1g.10gb": 2, "--gres=gpu:1,scratch:5": 0}
FILES = {
    "slurm.conf": f"""{BASICS}SlurmctldHost=node1
SelectType=select/cons_tres
TaskPlugin=task/cgroup
ProctrackType=proctrack/cgroup
JobSubmitPlugins=lua
GresTypes=gpu,scratch
NodeName=node[1-2] CPUs=32 RealMemory=10000 Port=6831-6832 Gres=gpu:a100:8,scratch:100
{PARTITION}node1
""",
    "gres.conf": "Name=gpu Type=a100 File=/dev/nvidia[0-7]\nName=scratch Count=100 Flags=CountOnly\n",
    "cgroup.conf": CGROUP_CONF,
    "job_submit.lua": """function slurm_job_submit(job)
  return job.name == "forbidden" and slurm.ERROR or slurm.SUCCESS
end
function slurm_job_modify() return slurm.SUCCESS end
return slurm.SUCCESS
"""}


@pytest.fixture
def site(box):
    require_slurm()
    box.machine.up("a100-80gb:8")
    box.divvy.start()
    node = Node(box)
    node.out.chmod(0o777)
    shutil.copy(HERE / "systemctl", node.dir)
    for name, text in FILES.items():
        (node.dir / "etc" / name).write_text(text)
    try:
        node.enter()
        install_plugin(node)
        node.start("slurmctld")
        node.start("slurmd")
        until(lambda: node.state() == "idle", "the node is idle", every=0.2)
        yield node
    finally:
        node.down()
        node.clean()


def follow_guide(node, heading):
    section = (harness.SOURCE / "docs/admin/slurm.md").read_text().split(f"## {heading}\n")[1].split("\n## ")[0]
    commands = "".join(re.findall(r"```\n(.*?)```", section, re.S))
    return node.run("bash", "-ec", f"HOME={node.dir} PATH={node.dir}:$PATH\n{commands}", timeout=120).stdout


def run_job(node, number, request):
    """Odd ones by srun, even ones by sbatch. The log is appended to, so a second run would show."""
    log = node.out / f"log{number}"
    script = f"(date +%s.%N && {PROBE} && sleep 1 && date +%s.%N) >>{log}"
    how = ("srun", request, "sh", "-c") if number % 2 else ("sbatch", request, "-o/dev/null", "--wrap")
    node.run(*AS_USER, *how, script, timeout=60 + 5 * JOBS)


def run_under_restarts(node, requests):
    with concurrent.futures.ThreadPoolExecutor(24) as pool:
        running = [pool.submit(run_job, node, *job) for job in enumerate(requests)]
        for restart in range(1, RESTARTS + 1):
            until(lambda: len(list(node.out.glob("log*"))) >= JOBS * restart // (RESTARTS + 1), "jobs run", 120)
            node.divvy.kill()
            time.sleep(2.5)  # an outage in which jobs start and end
            node.divvy.start()
        for job in running:
            job.result()
    until(lambda: not node.run("squeue", "-h").stdout, "all have ended", 60 + 5 * JOBS, 0.5)


def assert_exclusive(node, requests):
    spans = []
    for number, request in enumerate(requests):
        start, report, end = (node.out / f"log{number}").read_text().splitlines()
        visible, opened = seen(report)
        slices = REQUESTS[request]
        if slices:
            assert (len(visible), len(capabilities(opened))) == (slices, 2 * slices), request
            assert set(gpus(opened)) <= {"nvidia0", "nvidia1"}
        else:
            assert len(gpus(opened)) == 1 and gpus(opened)[0] >= "nvidia2"
        spans.append((float(start), float(end), capabilities(opened) if slices else set(gpus(opened))))
    for (start, end, devices), (other_start, other_end, others) in itertools.combinations(spans, 2):
        assert end < other_start or other_end < start or not devices & others


def test_adoption_work_and_removal(site):
    before = site.submit(f"{PROBE}; until sinfo -h -o%T | grep -q drain; do sleep 0.2; done", "--gres=gpu:8")
    until(lambda: site.said(before), "a job has all GPUs")
    assert "MIG 2g.20gb" in follow_guide(site, "Set up a node")
    finished(site, before)
    assert [site.gres()[name] for name in ("gpu:a100", "scratch", "unit:mem")] == [6, 100, 16]
    assert site.gres("node2") == {"gpu:a100": 8, "scratch": 100}
    assert site.run("srun", "-J", "forbidden", "--slice=1g.10gb", "true", check=False).returncode

    requests = list(itertools.islice(itertools.cycle(REQUESTS), JOBS))
    random.Random(1).shuffle(requests)
    run_under_restarts(site, requests)
    assert set(site.jobs().values()) == {"COMPLETED"} and set(site.restarts().values()) == {0}
    assert_exclusive(site, requests)

    follow_guide(site, "Remove Divvy")
    assert "Extra=" not in site.run("scontrol", "show", "node", "node1").stdout
    files = {file.name: file.read_text() for file in (site.dir / "etc").iterdir()}
    assert set(files) == set(FILES) and files["job_submit.lua"] == FILES["job_submit.lua"]
    assert not re.search("mig|unit", files["slurm.conf"]) and site.gres() == site.gres("node2")
    devices = json.loads(site.run("srun", "--gres=gpu:8,scratch:100", "divvy-probe", "--json").stdout)["devices"]
    assert [device["uuid"][:3] for device in devices] == ["GPU"] * 8
