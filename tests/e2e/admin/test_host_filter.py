"""The host-wide device filter. tests/peers has the reference servers, and tests/long/vm/machine the root cgroup."""
import json
import shutil
import subprocess

import pytest

import harness
from filtered_cgroup import EXCLUSIVE, MULTI, OVERRIDE, filtered_cgroup

QUEUE = "cards: {default: {pool: queue, mode: whole}}\n"
NOBODY = ("setpriv", "--reuid=65534", "--regid=65534", "--clear-groups")


def start(box, config):
    box.machine.up("a100-80gb")
    box.divvy.configure(QUEUE + config)
    box.divvy.start()
    return box.divvy


@pytest.mark.smoke
@pytest.mark.root
def test_a_user_cannot_open_a_gpu_until_the_filter_is_removed(box):
    with filtered_cgroup() as subtree:
        subtree.attach_program("", MULTI)
        divvy = start(box, subtree.config("action: refuse"))
        node = box.machine.folder / "root/dev/nvidia0"

        def may_open(cgroup="user.slice"):
            said = harness.run(*subtree.enter(cgroup), *NOBODY, "cat", node, env={"PATH": "/usr/bin:/bin"},
                               check=False).stderr
            assert "not permitted" in said or "No such device" in said
            return "No such device" in said

        harness.until(lambda: not may_open(), "the filter is installed")
        assert divvy.json("filter", "dry-run")["gpus"] == divvy.json("filter")["gpus"] == [0]
        assert "reserved for jobs" in divvy.run("status").stdout
        subtree.attach_program("slurm/job_1", OVERRIDE)
        subtree.attach_program("slurm/job_1/step_0", EXCLUSIVE)
        assert not may_open("slurm/job_1/step_0")
        divvy.kill()
        assert not may_open()
        assert divvy.json("filter", "remove") == {"state": "removed"}
        assert may_open()


class SlurmNode:
    """gpu0 is in pool queue, and gpu1 in pool slurm."""

    def __init__(self, box, subtree):
        self.subtree, self.nodes = subtree, box.machine.folder / "root/dev"
        box.machine.up("a100-80gb:2")
        self.divvy = box.divvy
        self.divvy.configure(subtree.config("action: refuse"))
        self.divvy.start()
        self.divvy.run("pool", "gpu0", "queue")
        self.divvy.run("pool", "gpu1", "slurm")

    def open_gpus(self, cgroup):
        said = [harness.run(*self.subtree.enter(cgroup), *NOBODY, "cat", self.nodes / f"nvidia{gpu}",
                            env={"PATH": "/usr/bin:/bin"}, check=False).stderr for gpu in (0, 1)]
        assert all("not permitted" in text or "No such device" in text for text in said), said
        return [gpu for gpu in (0, 1) if "No such device" in said[gpu]]

    def wait_for_logins(self, gpus):
        harness.until(lambda: self.open_gpus("user.slice/session-1.scope") == gpus, f"a login can open {gpus}")


@pytest.mark.root
def test_pool_slurm_is_closed_to_logins_but_not_to_slurms_jobs(box):
    with filtered_cgroup() as subtree:
        logins = "user.slice/session-1.scope", "system.slice/ssh.service", "system.slice/cron.service"
        for cgroup in logins:
            subtree.enter(cgroup)
        node = SlurmNode(box, subtree)
        node.wait_for_logins([])
        for report in (node.divvy.json("status")["filter"], node.divvy.json("filter"), node.divvy.json("filter", "dry-run")):
            assert (report["gpus"], report["slurm_gpus"], report["slurm_open_why"]) == ([0], [1], None)
        node.divvy.kill()
        node.divvy.run("filter", "refresh")
        assert [node.open_gpus(cgroup) for cgroup in logins] == [[], [], []]
        assert node.open_gpus("system.slice/slurmd.service") == [1]  # in the hybrid layout
        assert node.open_gpus("system.slice/gpu01_slurmstepd.scope/job_1/step_extern") == [1]


@pytest.mark.slow
@pytest.mark.root
def test_pool_slurm_stays_open_while_slurms_work_can_be_in_a_login(box):
    with filtered_cgroup() as subtree:
        login = subtree.enter("user.slice/session-2.scope")
        pam = box.divvy.root / "etc/pam.d/sshd"
        pam.parent.mkdir(parents=True)
        pam.write_text("# account required pam_slurm_adopt.so\n")
        slurmd = shutil.copy("/bin/cat", box.folder / "slurmd")
        with subprocess.Popen([*login, *NOBODY, slurmd], stdin=subprocess.PIPE):  # only root's counts
            node = SlurmNode(box, subtree)
            node.wait_for_logins([])
        for program in (slurmd, shutil.copy(slurmd, box.folder / "slurmd-wlm")):  # Debian's, after a reconfiguration
            with subprocess.Popen([*login, program], stdin=subprocess.PIPE):
                node.wait_for_logins([1])
                assert "start slurmd with systemctl" in " ".join(node.divvy.run("filter").stdout.split())
            node.wait_for_logins([])
        conf, stack = box.divvy.root / "etc/slurm/slurm.conf", pam.with_name("slurm")
        conf.parent.mkdir()
        for setting, session, is_open in (
            ("UsePAM=0 # UsePAM=1", None, False),
            ("UsePAM=1", None, True),
            ("usepam = Yes", "@include common-session", True),
            ("UsePAM=1", "session optional pam_systemd.so", True),
            ("UsePAM=1", "session required pam_limits.so", False),
        ):
            conf.write_text(f"{setting}\n")
            if session:
                stack.write_text(f"{session}\n")
            assert ("UsePAM" in (node.divvy.json("filter", "dry-run")["slurm_open_why"] or "")) == is_open, setting
        pam.write_text("account required pam_slurm_adopt.so\n")
        node.wait_for_logins([1])
        assert "pam_slurm_adopt" in node.divvy.json("filter", "dry-run")["slurm_open_why"]
        assert "pool slurm is open to logins" in " ".join(node.divvy.run("status").stdout.split())


@pytest.mark.root
def test_status_names_an_exclusive_program_of_another_owner(box):
    with filtered_cgroup() as subtree:
        subtree.attach_program("", OVERRIDE)
        state = start(box, subtree.config("action: refuse")).json("status")["filter"]
        assert state["state"] == "failed" and "has an exclusive device program" in state["why"]


@pytest.mark.parametrize("config", ["strangers: refuse\n", "isolation: none\nstrangers: {action: refuse, cgroup: /x}\n"])
def test_status_says_why_the_filter_is_not_enforced(box, config):
    divvy = start(box, config)
    state = divvy.json("status")["filter"]
    assert state["state"] == "failed" and state["why"]
    assert f"filter is not enforced: {state['why']}" in divvy.run("status").stdout
    assert state["why"] in divvy.run("filter").stdout
    dry_run = divvy.run("filter", "dry-run", "--json", check=False)
    assert (dry_run.returncode, json.loads(dry_run.stdout)["why"]) == (1, state["why"])
    assert not (divvy.root / "var/lib/divvy/filter.json").exists()
    assert divvy.run("filter", "install", check=False).returncode != 0
    assert "not one of show" in divvy.run("filter", "off", check=False).stderr
