"""Machines on which Slurm lacks the plugin, cannot load it, or leaves out some of its hooks."""
import pytest

import harness
from harness import until
from node import BASICS, CGROUP_CONF, PARTITION, Place, install_plugin, require_slurm, rewrite
from probe import PROBE, capabilities, finished, gpus, seen

FILES = {
    "slurm.conf": f"""{BASICS}SlurmctldHost=node1
SelectType=select/cons_tres
TaskPlugin=task/cgroup
ProctrackType=proctrack/cgroup
GresTypes=gpu
KillWait=600
NodeName=node1 CPUs=32 RealMemory=10000 Gres=gpu:a100:2
{PARTITION}node1
""",
    "gres.conf": "Name=gpu Type=a100 File=/dev/nvidia[0-1]\n",
    "cgroup.conf": CGROUP_CONF}
PLUGIN_FOR_21_08 = 'const char plugin_name[] = "slice", plugin_type[] = "spank"; const unsigned plugin_version = 0x150800;'


@pytest.fixture
def site(box):
    """Slurm has two GPUs and is not started yet. Divvy is to get gpu0."""
    require_slurm()
    box.machine.up("a100-80gb:2")
    box.divvy.start().run("pool", "gpu0", "slurm")
    box.divvy.run("mode", "gpu0", "auto")
    node = Place(box.folder / "slurm", "node1", box)
    for name, text in FILES.items():
        (node.dir / "etc" / name).write_text(text)
    try:
        node.enter()
        node.plugin = install_plugin(node)
        yield node
    finally:
        node.down()
        node.clean()


def apply_patch(node):
    node.run("bash", "-o", "pipefail", "-c", "divvy slurm conf --diff | patch -d /etc/slurm -p1")


def wait_for_state(node, state):
    until(lambda: node.state() == state, f"the node is {state}", every=0.3)


def start(node):
    node.start("slurmctld")
    node.start("slurmd")
    wait_for_state(node, "idle")


def test_after_an_upgrade_the_node_is_drained_until_the_patch_selects_the_new_plugin(site):
    apply_patch(site)
    start(site)
    site.follow()
    assert "MIG 7g.80gb" in site.run("srun", "--slice=7g.80gb", "divvy-probe").stdout
    (site.dir / "old.c").write_text(PLUGIN_FOR_21_08)
    harness.run("cc", "-shared", "-fPIC", "-o", site.dir / "old.so", site.dir / "old.c")
    site.run("install", "-D", site.dir / "old.so", site.plugin.parents[1] / "21.08/slice.so")
    for file in (site.dir / "etc").glob("*plug*.conf"):
        rewrite(file, file.read_text().replace(site.plugin.parent.name, "21.08"))
    wait_for_state(site, "idle+drain")
    assert "Reason=divvy: plugin unavailable" in site.run("scontrol", "show", "node", "node1").stdout
    check = site.run("divvy", "--json", "slurm", "check", check=False)
    assert check.returncode == 10 and "plugin_not_loaded" in check.stdout
    job = site.submit(PROBE, "--gres=gpu:a100:1")

    apply_patch(site)
    assert gpus(seen(finished(site, job))[1]) == ["nvidia1"]
    assert "MIG 2g.20gb" in site.run("srun", "--slice=2g.20gb", "divvy-probe").stdout
    site.run("divvy", "slurm", "check")


def test_a_machine_without_the_plugin_prints_nothing(site):
    apply_patch(site)
    site.run("rm", "-r", site.plugin.parent)
    start(site)
    assert finished(site, site.submit("srun hostname")) == "node1\n"
    site.run("divvy", "slurm", "sync", "--once")
    until(lambda: site.state() == "idle+drain", "a node that offers slices is drained without it")


def test_a_configless_node_loads_the_plugin_or_prints_nothing(site):
    controller = "/run/controller"
    (site.dir / "etc/slurm.conf").write_text(
        FILES["slurm.conf"] + "SlurmctldParameters=enable_configless\nNodeName=cpu State=FUTURE\n")
    site.run("sh", "-ec", f"mkdir {controller}; mv /etc/slurm/* {controller}")
    site.start("slurmctld", "-f", f"{controller}/slurm.conf")
    site.start("slurmd", "--conf-server", "node1")
    wait_for_state(site, "idle")
    site.run("sh", "-ec", f"divvy slurm conf --diff --dir {controller} | patch -d {controller} -p1; "
                          f"find {controller} -name divvy-plugin.conf -exec cp {{}} /etc/slurm ';'")
    site.end("slurmd")
    site.restart("slurmctld")
    site.start("slurmd", "--conf-server", "node1")
    wait_for_state(site, "idle")
    assert "MIG 2g.20gb" in site.run("srun", "--slice=2g.20gb", "divvy-probe").stdout
    site.run("divvy", "slurm", "check")
    site.run("rm", "-r", site.plugin.parent)
    assert finished(site, site.submit("srun hostname")) == "node1\n"


@pytest.mark.parametrize("gpu", ["gpu", "gpu:a100"])
def test_a_sync_before_slurmd_restarts_does_not_bring_back_the_old_gpus(site, gpu):
    """Slurm 22.05 shows the old count without a type until slurmd registers, and with one once the old slurmd has."""
    typed = gpu != "gpu"
    if not typed:
        for name, text in FILES.items():
            (site.dir / "etc" / name).write_text(text.replace(":a100", "").replace(" Type=a100", ""))
    start(site)
    site.run("scontrol", "update", "nodename=node1", "state=drain", "reason=divvy")
    apply_patch(site)
    if typed:
        site.restart("slurmctld")
        until(lambda: "SlurmdStartTime=2" in site.run("scontrol", "show", "node").stdout, "the old slurmd registers", every=0.3)
        site.end("slurmd")
    else:
        site.end("slurmd")
        site.restart("slurmctld")
    site.run("divvy", "slurm", "sync", "--once")
    site.start("slurmd")

    def resumed():
        site.run("scontrol", "update", "nodename=node1", "state=resume", check=False)
        return site.state() == "idle"

    until(resumed, "the node is in service", every=0.5)
    assert site.run("divvy", "slurm", "sync", "--once").stdout.startswith(f"node1  {gpu}:1,unit:mem:8,")
    site.restart("slurmd")
    output = finished(site, site.submit(PROBE, f"--gres={gpu}:1"))
    assert gpus(seen(output)[1]) == ["nvidia1"]
    wait_for_state(site, "idle")


def test_a_lease_ends_with_the_last_step_of_a_job_that_has_an_extern_step(site):
    """RunInJob, where Slurm has it, leaves out the plugin's epilog. No sync runs that could make up for it."""
    flag = "RunInJob" if site.plugin.parent.name >= "24.05" else "Contain"
    (site.dir / "etc/slurm.conf").write_text(f"{FILES['slurm.conf']}PrologFlags={flag}\n")
    apply_patch(site)
    start(site)

    def holders():
        return [int(lease["holder"]["id"]) for lease in site.box.divvy.json("lease")["leases"]]

    site.run("salloc", "--slice=7g.80gb", "sh", "-ec", f"srun {PROBE}; srun {PROBE}")
    wait_for_state(site, "idle")
    assert holders() == []

    save = f"echo saving; until [ -e {site.out}/go ]; do sleep 0.1; done; {PROBE}; exit"
    job = site.submit(f"trap '{save}' TERM; echo started; while :; do sleep 0.1; done", "--slice=7g.80gb")
    until(lambda: "started" in site.said(job), "the job runs")
    site.run("scancel", str(job))
    until(lambda: "saving" in site.said(job), "the job has its signal")
    assert holders() == [job]
    (site.out / "go").touch()
    wait_for_state(site, "idle")
    assert len(capabilities(seen(site.said(job))[1])) == 2
    assert holders() == []
