"""The reference server `cluster`."""
import pytest

from cluster import Cluster
from harness import until
from probe import PROBE, finished, hold, seen


@pytest.fixture
def cluster():
    with Cluster() as made:
        yield made.up()


def test_jobs_of_users_run_on_each_model_and_through_a_reboot(cluster):
    login, (a100, h200, rtx) = cluster.login, cluster.nodes
    requests = {"--slice=2g.20gb": a100, "--slice=1g.18gb": h200, "--gres=gpu:1": rtx}
    jobs = [user.submit(PROBE, request) for user, request in zip(cluster.users, requests)]
    assert [seen(finished(login, job))[0][0][:3] for job in jobs] == ["MIG", "MIG", "0"]
    expected = [f"{user.name}|{node.name}|COMPLETED" for user, node in zip(cluster.users, requests.values())]
    until(lambda: login.run("sacct", "-aXnPo", "user,nodelist,state").stdout.split() == expected, "sacct has them", every=0.3)
    assert "H200" in cluster.alice.run("divvy", "--host", h200.name, "gpus").stdout

    job = hold(login, "--slice=2g.20gb")
    a100.power_off()
    a100.power_on()
    until(lambda: login.restarts()[job] == 1, "the job is requeued", every=0.3)
    cluster.settled()
    login.run("scancel", job)
    finished(login, cluster.bob.submit(PROBE, "--slice=7g.80gb"))


def test_nodes_leave_one_after_the_other(cluster):
    login, (a100, h200, rtx) = cluster.login, cluster.nodes

    def leave(node):
        node.systemctl("disable", "--now", "divvy-slurm-sync")
        node.run("bash", "-eo", "pipefail", "-c", """
            divvy layout apply <(echo 'gpus: [{gpu: gpu0, mode: whole}]') --yes
            divvy slurm conf --diff --remove | patch -d /etc/slurm -p1""")
        assert node.run("divvy", "slurm", "conf", "--diff", "--remove").stdout == ""
        node.divvy.run("pool", "gpu0", "off")
        login.systemctl("restart", "slurmctld")
        for one in cluster.nodes:
            one.systemctl("restart", "slurmd")
        until(lambda: login.run("scontrol", "update", f"nodename={node.name}", "state=resume", check=False) and
              login.state(node.name) == "idle", "the node is back", every=0.3)

    finished(login, cluster.alice.submit(PROBE, "--slice=2g.20gb"))
    refused = a100.run("divvy", "slurm", "conf", "--diff", "--remove", check=False)
    assert (refused.returncode, refused.stdout) == (13, "") and "gpu0 is in MIG mode" in refused.stderr
    leave(a100)
    assert "MIG 1g.18gb" in cluster.alice.run("srun", "--slice=1g.18gb", "divvy-probe").stdout
    assert "A100" in cluster.alice.run("srun", "-w", a100.name, "--gres=gpu:1", "divvy-probe").stdout
    leave(rtx)
    leave(h200)
    assert sorted(file.name for file in cluster.etc.iterdir()) == ["cgroup.conf", "gres.conf", "slurm.conf", "slurmdbd.conf"]
    assert cluster.bob.run("srun", "-N3", "--gres=gpu:1", *PROBE.split()).stdout.count('"taken_bytes"') == 3
