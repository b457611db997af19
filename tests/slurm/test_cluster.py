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
