"""install.sh joins separate servers, through a real sshd."""

import contextlib
import json
import re

import pytest

import harness
from cluster import PREFIX
from harness import until
from lab import Lab

pytestmark = pytest.mark.slow

POLICY = "accounts: {lab: {users: [alice, bob]}}\n"
LONG = 600  # seconds for the script


@contextlib.contextmanager
def lab_of(*models, policy=POLICY):
    with Lab(list(models)) as lab:
        for node in lab.nodes:
            node.config.write_text(harness.run(harness.PROGRAMS / "divvy", "setup", "--print-config").stdout + policy)
        yield lab.boot()


def generate(lab, name="slurm"):
    folder = lab.login.dir / name
    lab.login.run("divvy", "--host", ",".join(node.name for node in lab.nodes), "slurm", "conf", "--dir", folder)
    return folder


def install(lab, folder):
    return lab.login.run(folder / "install.sh", check=False, timeout=LONG)


def everything(lab):
    """What the script may change."""
    files = "find /etc/slurm /etc/munge /etc/divvy /var/spool -type f -exec sha256sum {} + -o -print | sort"
    pools = [[card["pool"] for card in node.divvy.json("gpus")["cards"]] for node in lab.nodes]
    databases = lab.login.run("mariadb", "-e", "show databases; select user from mysql.user").stdout
    homes = [sorted(user.home.iterdir()) for user in lab.users]
    return [node.run("sh", "-c", files).stdout for node in lab.nodes], pools, databases, homes


def submit(user, node, *words):
    return int(user.run("divvy", "submit", *words, on=node).stdout)


def state(lab, job):
    return lab.login.run("squeue", "-htall", "-j", job, "-o%T").stdout.strip()


def test_three_servers_get_one_queue_and_a_fourth_joins_while_jobs_run():
    models = ("a100-80gb", "whole"), ("l4", "whole"), ("a100-80gb:2", "whole auto"), ("h200-141gb", "auto")
    with lab_of(*models) as lab:
        fourth, alice, bob = lab.nodes.pop(), lab.alice, lab.bob
        before = submit(alice, lab.login, "--wait", "--slice=1g.10gb", "--", "true")  # it leaves MIG on
        limit = json.loads(alice.run("divvy", "show", before, "--json").stdout)["limit_us"]

        lab.follow_page("Set up the cluster")
        assert len("".join(lab.page_blocks("Set up the cluster")).splitlines()) <= 6
        assert len({node.run("sha256sum", "/etc/munge/munge.key").stdout for node in lab.nodes}) == 1
        for node in lab.nodes[1:]:
            node.run("test", "-s", "/etc/munge/munge.key.before-divvy")

        jobs = []
        for node in lab.nodes:
            jobs.append(submit(alice, node, "--name", f"from-{node.name}", "--gpus=1", "--", "sleep", "3000"))
        until(lambda: [state(lab, job) for job in jobs] == ["RUNNING"] * 3, "each server runs a job", every=0.5)
        assert json.loads(alice.run("divvy", "show", jobs[0], "--json").stdout)["limit_us"] == limit
        for node in lab.nodes:
            frame = bob.run("env", "COLUMNS=160", "divvy", "top", "--once", on=node).stdout
            assert all(f"from-{other.name}" in frame for other in lab.nodes), frame
            assert "alice" in bob.run("divvy", "shares", on=node).stdout
        assert "20gb" in bob.run("divvy", "run", "--gpu-mem=18G", "divvy-probe", on=lab.nodes[1]).stdout
        assert [node.run("divvy", "slurm", "conf", "--diff").stdout for node in lab.nodes] == [""] * 3

        lab.login.run("sacctmgr", "-i", "modify", "user", "alice", "set", "MaxJobs=9")
        lab.nodes.append(fourth)
        lab.follow_page("Add another server")
        assert "MIG 1g.18gb" in bob.run("divvy", "run", "--slice=1g.18gb", "divvy-probe", on=fourth).stdout
        assert [(state(lab, job), lab.login.restarts()[job]) for job in jobs] == [("RUNNING", 0)] * 3
        assert lab.login.run("sacctmgr", "-nP", "show", "assoc", "user=alice", "format=MaxJobs").stdout == "9\n"

        # Slurm updates fair-share every five minutes, and at a restart.
        heavy, light = (submit(user, fourth, "--gpus=1", "--", "sleep", "3000") for user in (alice, bob))

        def priority(job):
            return int(lab.login.run("squeue", "-hj", job, "-o%Q").stdout)

        until(lambda: priority(light) > priority(heavy), "fair-share prefers bob", patience=LONG + 60, every=2)
        lab.login.run("scancel", jobs[0])
        until(lambda: state(lab, light) == "RUNNING", "bob's later job starts", every=0.5)
        assert state(lab, heavy) == "PENDING"

        lab.nodes.remove(fourth)
        refused = install(lab, generate(lab, "smaller"))
        assert refused.returncode == 0, refused.stderr  # nothing runs on the fourth
        lab.nodes.append(fourth)
        busy = lab.nodes.pop(1)
        assert f"jobs run on {busy.name}" in install(lab, generate(lab, "too-small")).stderr
        lab.nodes.insert(1, busy)

        lab.login.run("scancel", "-u", "alice")
        lab.login.run("scancel", "-u", "bob")
        until(lambda: not lab.login.run("squeue", "-h").stdout, "all jobs have ended", every=0.5)
        lab.follow_page("Return to separate queues")
        for node in lab.nodes:
            assert submit(alice, node, "--wait", "--gpus=1", "--", "true") < 1000
        assert "completed" in alice.run("divvy", "show", before).stdout


def test_a_failed_check_changes_nothing_and_a_failed_run_can_be_repeated():
    with lab_of(("a100-80gb:2", "auto"), ("a100-80gb:2", "auto")) as lab:
        login, other = lab.nodes
        folder = generate(lab)
        tools = f"{PREFIX}/bin"
        passwd = "sed s/:2001:2001:/:2009:2001:/ /etc/passwd >/run/passwd; mount --bind /run/passwd /etc/passwd"
        faults = [
            (other, passwd, "umount /etc/passwd", "the user alice has the UID and GID 2009:2001"),
            (other, f"mount -t tmpfs none {lab.bob.home}", f"umount {lab.bob.home}", "of bob, is not shared"),
            (other, program(tools, "slurmd", "echo slurm 20.11.4"), f"rm {tools}/slurmd", "it has slurm 20.11.4"),
            (other, program(tools, "date", "/bin/date -d +400sec +%s"), f"rm {tools}/date", "its clock differs"),
            (other, "mv /run/root/.ssh /run/root/away", "mv /run/root/away /run/root/.ssh", "cannot log in"),
            (other, "touch /run/missing-divvy-slurm-sync", "rm /run/missing-*", "install divvy-slurm"),
            (other, "echo x >/etc/slurm/gres.conf", "rm /etc/slurm/gres.conf", "gres.conf was not written by"),
            (login, "echo x >/etc/slurm/slurmdbd.conf", "rm /etc/slurm/slurmdbd.conf", "slurmdbd.conf was not"),
            (
                login,
                "mariadb -e 'create database slurm_acct_db'",
                "mariadb -e 'drop database slurm_acct_db'",
                "already has the database",
            ),
            (
                other,
                "mkfifo /run/fifo; setsid munge -i /run/fifo >/dev/null 2>&1 </dev/null & sleep 1",
                "echo >/run/fifo",
                "and munge uses it",
            ),
            (other, "divvy submit --hold --name thesis -o /dev/null -- true", "divvy cancel --mine", "thesis"),
            (
                other,
                "divvy service start chat --gpus 1 -- sh -c 'sleep 900' {port}",
                "divvy service remove chat",
                "chat",
            ),
            (other, "divvy book --gpus 1 --from now+2h --time 1h", "divvy book cancel 1", "still has bookings"),
        ]
        for node, cause, remedy, message in faults:
            node.run("bash", "-ec", cause)
            before = everything(lab)
            done = install(lab, folder)
            assert done.returncode == 1 and message in done.stderr and f"{node.name}: " in done.stderr, cause
            assert everything(lab) == before, cause
            node.run("bash", "-ec", remedy)

        for node, unit in ((other, "munge"), (login, "slurmctld"), (other, "slurmd")):
            node.run("touch", f"/run/broken-{unit}")
            done = install(lab, folder)
            assert done.returncode == 1 and "run this script again" in done.stderr, done.stderr
            node.run("rm", f"/run/broken-{unit}")
            if other.divvy.json("gpus")["cards"][0]["pool"] == "queue":  # a reboot must not start slurmd
                other.run("test", "-e", "/run/disabled-slurmd")
        login.run("rm", "/etc/slurm/.divvy/accounts")  # as if it had been interrupted there
        with open(folder / "slurm.conf", "a") as conf:
            conf.write("MinJobAge=900\n")
        done = install(lab, folder)
        assert done.returncode == 0, done.stdout + done.stderr
        assert "Not carried over: the use of free RAM" in done.stdout
        assert len(set(lab.alice.run("srun", "-N2", "--slice=1g.10gb", "hostname").stdout.split())) == 2
        assert re.findall(r"\S+divvy\S*", other.run("ls", "/etc/munge").stdout) == ["munge.key.before-divvy"]
        assert "MinJobAge=900" in install(lab, generate(lab, "again")).stderr


QUOTAS = """
user_limits: {compute: 1, memory: 1, max_time: 3d}
accounts:
  lab: {users: [alice, Dana]}
  course: {users: [bob], user_limits: {max_time: 12h}}
qos:
  big: {limits: {compute: 4, memory: 4}}
  long: {user_limits: {max_time: 5d}}
"""


def test_limits_hold_in_every_qos_and_later_runs_name_what_needs_attention():
    with lab_of(("a30:2", "whole auto"), ("a100-80gb", "auto"), policy=QUOTAS) as lab:
        login, alice, second = lab.login, lab.alice, lab.nodes.pop()
        with open(lab.folder / "passwd", "a") as passwd:
            passwd.write(f"Dana:x:2010:2001::{alice.home}:/bin/bash\n")
        login.divvy.run("mode", "gpu0", "whole")
        folder = generate(lab)
        submit(alice, login, "--hold", "--name=thesis", "--", "true")
        assert install(lab, folder).stderr.count("thesis") == 1
        alice.run("divvy", "cancel", "--mine")
        done = install(lab, folder)
        assert done.returncode == 0, done.stdout + done.stderr

        login.run("setpriv", "--reuid=2010", "--regid=2001", "--clear-groups", "sbatch", "-H", "--wrap=true")
        for user, limit in ((alice, "3-00:00:00"), (lab.bob, "12:00:00")):
            job = submit(user, login, "--hold", "--qos=long", "--", "true")
            assert login.run("squeue", "-hj", job, "-o%l").stdout.strip() == limit
        small = "--qos=big", "--cpus=1", "--mem=100M"
        first = submit(alice, login, *small, "--gpus=1", "--", "sleep", "3000")
        until(lambda: state(lab, first) == "RUNNING", "the first job starts", every=0.5)
        excess = submit(alice, login, *small, "--slice=1g.6gb", "--", "sleep", "3000")
        until(lambda: "PerUser" in login.run("squeue", "-hj", excess, "-o%r").stdout, "the quota holds", every=0.5)

        login.run("scontrol", "update", f"nodename={login.name}", "state=drain", "reason=fan")
        lab.nodes.append(second)
        done = install(lab, generate(lab, "larger"))
        assert done.returncode == 1 and "A GPU now counts as 8 instead of 4" in done.stdout, done.stdout + done.stderr
        assert "were not applied:\nsacctmgr" in done.stdout and f"{login.name} is drained (fan)" in done.stdout


def program(folder, name, line):
    return f"printf '#!/bin/sh\\n%s\\n' '{line}' >{folder}/{name}; chmod +x {folder}/{name}"
