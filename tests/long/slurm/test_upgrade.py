"""A cluster that the latest release set up by its own manual is upgraded by package, while its jobs run and wait.

Run this with three-hosts.
"""

import json
import os
import pathlib
import re
import shutil
import subprocess
import textwrap

import pytest
from booted_hosts import booted_site, wait_for

import harness

pytestmark = pytest.mark.slow

NAMES = "gpu01", "gpu03"  # the manual's login node, and its node with two GPUs for slices
INSTALL = "DEBIAN_FRONTEND=noninteractive apt-get -qy install"
# The manual's command must not ask, nor skip the packages between releases, when both have one version.
APT_CONF = 'APT::Get::Assume-Yes "true";\nAPT::Get::ReInstall "true";\n'
# Each host has only this machine's CPUs.
MORE_CPUS = """sed -i -E 's/CPUs=.* RealMemory=[0-9]+/CPUs=32 RealMemory=64000/; s/(DefMemPerCPU)=[0-9]+/\\1=200/' ~/slurm/slurm.conf
echo SlurmdParameters=config_overrides >>~/slurm/slurm.conf
"""
# work NAME: holds its GPU until NAME.end exists, and then opens it again. NAME.step starts a step.
WORK = """#!/bin/bash -e
divvy-probe -q -m 1G -s 7200 &
echo "$SLURM_JOB_ID" >>"$1.starts"
until [ -e "$1.end" ]; do
    if [ -e "$1.step" ]; then
        srun --exact -n1 --gres=mig:1g.10gb:1 divvy-probe --check -m 1G </dev/null >>"$1.steps"
        rm "$1.step"
    fi
    sleep 0.5
done
kill $!
divvy-probe -q -m 1G
"""
END_DURING_RESTART = """[Service]
ExecStartPre=+/bin/sh -c 'touch /home/bob/during.end; while test -e /var/spool/slurmd/job{job}; do sleep 0.1; done'
"""


def blocks(page, heading):
    section = page.split(f"## {heading}\n")[1].split("\n## ")[0]
    return [
        textwrap.dedent(text) for kind, text in re.findall(r"```(\w*)\n(.*?) *```", section, re.S) if kind != "console"
    ]


@pytest.fixture
def site():
    root, packages, released = (os.environ[f"DIVVY_TEST_{name}"] for name in ("HOST_ROOT", "PACKAGES", "RELEASED"))
    with booted_site(pathlib.Path(root), pathlib.Path(packages), dict.fromkeys(NAMES, "a100-80gb:4")) as site:
        login = site.hosts[0]
        shutil.copytree(released, site.folder / "home/released")
        (site.folder / "home/work").write_text(WORK)
        (site.folder / "home/work").chmod(0o755)
        login.run("admin", "mkdir build; ln -s /packages build/package")

        def prepare(host):
            host.as_root(f"{INSTALL} slurmd slurm-client {'slurmctld slurmdbd mariadb-server' * (host is login)}")
            host.as_root(f"{INSTALL} /home/released/divvy_*.deb /home/released/divvy-slurm_*.deb")
            host.as_root("divvy setup --group lab; systemctl enable --now divvyd; divvy status --wait 5m")
            host.as_root("divvy pool all queue")
            host.write("/etc/apt/apt.conf.d/upgrade", APT_CONF)

        site.on_each(prepare)
        page = (login.root / "usr/share/doc/divvy/docs/admin/cluster.md").read_text()
        page = re.sub(r"ssh gpu02 .*|[ ,]gpu02", "", page)
        login.type("".join(blocks(page, "Prepare the machines")))
        *generate, install = blocks(page, "Set up the cluster")
        login.as_root("".join([*generate, MORE_CPUS, install, *blocks(page, "Keep logins off the GPUs")]))
        yield site
        print(site.hosts[1].as_root("journalctl -u divvyd -u divvy-slurm-sync -u slurmd | tail -n 80"))


class Job:
    def __init__(self, site, user, name, command):
        """`command` submits or runs the job on the login node."""
        self.login, self.user, self.name, self.home = site.hosts[0], user, name, site.folder / "home" / user
        self.client = subprocess.Popen(
            [*self.login.ssh(user), f"{command} /home/work {name}"], stdin=subprocess.DEVNULL
        )
        self.id = wait_for(lambda: self.ask(f"squeue -h -n {name} -o %i"), f"{name} is submitted")

    def ask(self, command):
        return self.login.run(self.user, command).stdout.strip()

    def file(self, suffix):
        return self.home / f"{self.name}.{suffix}"

    def started(self):
        wait_for(self.file("starts").exists, f"{self.name} has started")
        return self

    def step(self):
        """The UUIDs of a new step's devices."""
        self.file("step").touch()
        wait_for(lambda: not self.file("step").exists() or not self.ask(f"squeue -h -j {self.id}"), "the step ends")
        assert not self.file("step").exists(), self.ask(f"divvy logs {self.id}")
        return [device["uuid"] for device in json.loads(self.file("steps").read_text().splitlines()[-1])["devices"]]

    def finish(self):
        self.file("end").touch()
        self.ask(f"divvy wait {self.id}")
        assert self.client.wait() == 0
        assert self.file("starts").read_text() == f"{self.id}\n"

    def records(self, *options):
        """The state and the bill of each run."""
        rows = self.ask(f"sacct -nPX {' '.join(options)} -j {self.id} -o state,alloctres")
        return [(state, int(bill)) for state, bill in re.findall(r"^(\w+)\|billing=(\d+)", rows, re.M)]


def leases(node):
    found = json.loads(node.run("admin", "divvy lease --json").stdout)["leases"]
    return {lease["holder"]["id"]: [part["address"] for part in lease.get("parts", [])] for lease in found}


def upgrade(host):
    host.type(blocks((harness.SOURCE / "docs/admin/upgrade-and-backup.md").read_text(), "Upgrade")[0])
    for unit in ("divvyd", "divvy-slurm-sync"):  # each runs its new program
        host.as_root(f'test -x "$(readlink /proc/$(systemctl show -P MainPID {unit})/exe)"')


def test_a_busy_cluster_is_upgraded_by_package(site):
    login, node = site.hosts
    # These leave enough memory units for a whole GPU, but on two GPUs.
    filler = Job(site, "alice", "filler", "sbatch -J filler --slice 4g.40gb").started()
    steps = Job(site, "alice", "steps", "sbatch -J steps --slice 1g.10gb:2").started()
    during = Job(site, "bob", "during", "sbatch -J during --slice 1g.10gb").started()
    attached = Job(site, "bob", "attached", "divvy run --name attached --slice 4g.40gb --").started()
    plain = Job(site, "bob", "plain", "divvy submit --name plain --gpus 1 --").started()
    filler.finish()
    on_node = Job(site, "alice", "on-node", "divvy submit --name on-node --slice 7g.80gb --")
    wait_for(lambda: leases(node).get(on_node.id) == [], "a job waits on the node for its slice")
    pending = Job(site, "bob", "pending", "divvy submit --name pending --gpu-mem 38G --")
    slices, before = steps.step(), leases(node)
    assert set(before) == {job.id for job in (steps, during, attached, on_node)}

    node.write("/etc/systemd/system/divvyd.service.d/during.conf", END_DURING_RESTART.format(job=during.id))
    node.as_root(f"test -e /var/spool/slurmd/job{during.id}; systemctl daemon-reload")
    upgrade(node)
    during.finish()
    assert steps.step() == slices  # while the login node has the release
    upgrade(login)
    assert steps.step() == slices
    wait_for(lambda: during.id not in leases(node), "the ended job's slice is released")
    assert [leases(node)[job.id] for job in (steps, attached)] == [before[job.id] for job in (steps, attached)]
    assert not on_node.file("starts").exists()

    later = Job(site, "alice", "later", "divvy submit --name later --slice 2g.20gb --")
    for job in (on_node, pending, later):  # they start in any order
        job.file("end").touch()
    for job in (attached, steps, plain, on_node, pending, later):
        job.finish()
    wait_for(lambda: not leases(node), "all slices are released")
    wait_for(lambda: login.run("alice", "sinfo -h -o %T").stdout == "idle\n", "all nodes are in service")

    for job, bill in ((steps, 2), (during, 1), (attached, 4), (plain, 8)):
        wait_for(lambda: job.records("--duplicates") == [("COMPLETED", bill)], f"{job.name} has one record")
    # A slow restart of divvyd requeues a job whose script has not started.
    for job, bill in ((on_node, 8), (pending, 4), (later, 2)):
        wait_for(lambda: job.records() == [("COMPLETED", bill)], f"{job.name} has its record")
    for host in site.hosts:
        screen = host.as_root("divvyd --check >/dev/null; divvy doctor; divvy slurm check; divvy slurm conf --diff")
        assert screen == "nothing found\n" * 2
