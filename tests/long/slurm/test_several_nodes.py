"""Slices on a site of several nodes: which node a job gets, and what each of its tasks sees."""
import re

from harness import until
from node import rewrite
from probe import finished
from test_site import site  # noqa: F401  (a fixture)

PROFILE = r'. /run/slurm/simulator.env && echo $SLURMD_NODENAME $(divvy-probe | grep -o "MIG [0-9]g[^ ]*")'


def field(control, entity, name, key):
    return re.search(rf"\b{key}=(\S*)", control.run("scontrol", "show", entity, name, "-o").stdout)[1]


def fill(site, node, *profiles):  # noqa: F811
    """Jobs that hold these slices on the node."""
    jobs = [site.control.submit("echo ready; sleep 900", "-t600", f"--slice={one}", "-w", node) for one in profiles]
    until(lambda: all(site.control.said(job) for job in jobs), f"{node} runs {profiles}")
    return jobs


def test_a_job_goes_where_its_slice_fits(site):  # noqa: F811
    control = site.control
    for node in site.nodes[:2]:
        node.follow()
    held = fill(site, "node1", "4g.40gb", "2g.20gb", "1g.10gb")  # a memory unit is left, but no compute slice
    until(lambda: field(control, "node", "node1", "Weight") != "1", "node1 is tried last")
    assert finished(control, control.submit(PROFILE, "--slice=1g.10gb")) == "node2 MIG 1g.10gb\n"
    both = control.submit(PROFILE, "--slice=7g.80gb", "-N2")  # is still accepted, and waits in Slurm's queue
    control.run("scancel", *held)
    assert finished(control, both) == "node1 MIG 7g.80gb\n"
    until(lambda: field(control, "node", "node1", "Weight") == "1", "node1 has its own weight again")


def test_a_weight_that_the_site_changes_is_kept(node):
    node.follow()
    until(lambda: "Extra=" in node.run("scontrol", "show", "node", "node1").stdout, "sync has read slurm.conf")
    conf = node.dir / "etc/slurm.conf"
    rewrite(conf, "NodeName=DEFAULT Weight=50001\n" + conf.read_text())  # looks like 1 with a penalty
    node.run("scontrol", "reconfigure")
    until(lambda: field(node, "node", "node1", "Weight") == "50001", "slurmctld has the new weight")
    held = [node.submit("sleep 900", "-t600", f"--slice={one}") for one in ("4g.40gb", "2g.20gb", "1g.10gb")]
    until(lambda: field(node, "node", "node1", "Weight") != "50001", "the node is tried last")
    node.run("scancel", *held)
    until(lambda: field(node, "node", "node1", "Weight") == "50001", "the node has the site's weight again")


def test_the_summary_is_withdrawn_when_the_site_outgrows_it(node):
    node.follow()
    until(lambda: '{"divvy"' in node.run("scontrol", "show", "node", "node1").stdout, "it is published", every=0.3)
    with open(node.dir / "etc/slurm.conf", "a") as conf:
        conf.write("NodeName=more[1-64] State=FUTURE\n")
    until(lambda: "Extra=" not in node.run("scontrol", "show", "node", "node1").stdout, "it is withdrawn", every=0.3)


def test_a_job_waits_on_all_its_nodes_at_once(site):  # noqa: F811
    control = site.control
    held = [job for node in site.nodes[:2] for job in fill(site, node.name, "4g.40gb", "2g.20gb", "1g.10gb")]
    for node in site.nodes[:2]:
        node.follow()
    job = control.submit(f"srun sh -c '{PROFILE}' | sort", "--slice=1g.10gb", "-N2", "-t5")
    for node in site.nodes[:2]:  # before its first step
        until(lambda: any(lease["holder"]["id"] == str(job) for lease in node.box.divvy.json("lease")["leases"]),
              f"it has a lease on {node.name}")
    until(lambda: field(control, "job", job, "TimeLimit") != "00:05:00", "its wait is made up for", every=0.5)
    control.run("scancel", *held)
    assert finished(control, job).endswith("node1 MIG 1g.10gb\nnode2 MIG 1g.10gb\n")
    assert field(control, "job", job, "TimeLimit") == "00:06:00"


def test_each_component_and_task_gets_its_own_slices(site):  # noqa: F811
    control = site.control
    (control.out / "het.sh").write_text(
        "#!/bin/sh\n#SBATCH -w node1 --slice 1g.10gb\n#SBATCH hetjob\n#SBATCH -w node2 --slice 3g.40gb\n"
        f"#SBATCH hetjob\n#SBATCH -w node3\nsrun --het-group=0,1 sh -c '{PROFILE}' | sort\n")
    job = int(control.run("sbatch", "--parsable", "-o", control.out / "%j.out", control.out / "het.sh").stdout)
    assert finished(control, job) == "node1 MIG 1g.10gb\nnode2 MIG 3g.40gb\n"
    done = control.run("srun", "-wnode1", "--slice=2g.20gb", "sh", "-c", PROFILE, ":", "-wnode3", "--gres=gpu:1",
                       "true", ":", "-wnode2", "--slice=1g.10gb", "sh", "-c", PROFILE)
    assert sorted(done.stdout.splitlines()) == ["node1 MIG 2g.20gb", "node2 MIG 1g.10gb"]

    for options, each in (([], 2), (["--gpu-bind=single:1"], 1)):
        done = control.run("srun", "-N2", "--ntasks-per-node=2", "--slice=1g.10gb:2", *options, "sh", "-c",
                           "echo $SLURMD_NODENAME $CUDA_VISIBLE_DEVICES")
        assert [line.count("MIG-") for line in set(done.stdout.splitlines())] == [each] * (4 // each)


def test_a_slice_that_is_requested_as_gpu_works_in_steps_or_is_refused_with_advice(site):  # noqa: F811
    control = site.control
    for options in (["--gpus-per-node=2g.20gb:1"], ["--gpus=2g.20gb:1"],
                    ["--gres=gpu:2g.20gb:1", "--cpus-per-gpu=3", "--mem-per-gpu=50"]):
        job = control.submit(f"srun -n1 sh -c '{PROFILE}'", *options)
        assert finished(control, job).endswith(" MIG 2g.20gb\n"), options
    assert [field(control, "job", job, key) for key in ("NumCPUs", "MinMemoryNode")] == ["3", "50M"]
    for argv in (["sbatch", "-n2", "--gpus-per-task=2g.20gb:1", "--wrap"], ["srun", "--gpus=2g.20gb:1"],
                 ["sbatch", "-N2", "--gpus=2g.20gb:3", "--wrap"]):
        done = control.run(*argv, "true", check=False)
        assert done.returncode and "--slice" in done.stderr, argv


def test_a_slice_gets_its_part_of_the_defaults_per_gpu(node):
    node.add_setting("DefCpuPerGPU=8\nPartitionName=gpus Nodes=node1 DefMemPerGPU=800")
    assert "old_script" in node.run("divvy", "slurm", "check", "--json", check=False).stdout
    node.run("sh", "-c", "divvy slurm conf --diff | patch -d /etc/slurm -p1")
    node.restart("slurmctld")
    for options, expected in ((["--slice=2g.20gb"], ["2", "200M"]), (["--slice=2g.20gb", "-c1", "--mem=9"], ["1", "9M"])):
        job = node.submit("true", "-pgpus", *options)
        finished(node, job)
        assert [field(node, "job", job, key) for key in ("NumCPUs", "MinMemoryNode")] == expected
    assert node.run("srun", "-n1", "-pgpus", "--slice=3g.40gb", "printenv", "SLURM_CPUS_ON_NODE").stdout == "4\n"
