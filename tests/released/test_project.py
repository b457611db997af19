"""A release's snapshot, held sweep, dependencies, rerun and hosts file keep their meaning. See project.py."""
import pathlib

import pytest

import harness
import personal
import project
from separate_servers import Servers

HERE = pathlib.Path(__file__).resolve().parent


@pytest.fixture(params=sorted(HERE.glob("*/project")), ids=lambda path: path.parent.name)
def net(box, request):
    """The project's directory, with its queue started."""
    box.machine.up(*personal.GPUS)
    directory = project.restore(request.param, box.divvy.root, box.folder)
    box.divvy.run("start")
    assert project.states(box.divvy.json("queue", "--all")) == project.STATES
    return directory


def steps(net):
    return (net / "steps").read_text().split()


def test_its_snapshot_runs_the_submitted_code_and_can_be_removed(box, net):
    divvy = box.divvy
    (remove,) = net.glob(".divvy-snapshots/*/remove")
    assert harness.run("sh", remove, env=divvy.env, check=False).returncode != 0
    divvy.run("release", 1)
    divvy.run("wait", 1)
    (net / "model1").write_text("damaged\n")
    divvy.run("wait", divvy.submit("--again", "1_0"))
    harness.run("sh", remove, env=divvy.env)
    assert not remove.parent.exists()
    assert [(net / name).read_text() for name in ("model1", "model2")] == ["submitted images\n"] * 2
    assert "edited" in (net / "train.sh").read_text()


def test_its_held_sweep_continues_task_by_task(box, net):
    divvy = box.divvy
    assert [divvy.show(job)["max_failures"] for job in (4, 5)] == [1, 1]
    divvy.run("release", 4)
    divvy.run("wait", 7)
    assert steps(net) == ["fit2", "score2"]
    divvy.run("release", 5)
    divvy.run("submit", "--again", 3, "--failed")
    harness.until(lambda: len(steps(net)) == 6, "the other tasks run, also the failed one and its dependent")
    assert sorted(steps(net)) == ["fit1", "fit2", "fit3", "score1", "score2", "score3"]


def test_its_rerun_stands_for_the_failed_job(box, net):
    box.divvy.run("change", 10, "--begin", "now")
    box.divvy.run("wait", 11)
    assert steps(net) == ["prepare", "report"]


@pytest.mark.parametrize("hosts", sorted(HERE.glob("*/hosts")), ids=lambda path: path.parent.name)
def test_its_hosts_file_names_the_same_servers(box, hosts):
    with Servers(box) as servers:
        servers.saved.write_text(hosts.read_text())
        servers.run("--host", "all", "queue", check=False)
        calls = (servers.folder / "calls").read_text().splitlines()
    assert {call.partition(" -- ")[2].split()[0] for call in calls} == {"gpu01", "gpu02", "anna@gpu03", "gpu04.example.org"}
