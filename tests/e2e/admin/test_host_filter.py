"""The host-wide device filter. tests/peers has the reference servers, and tests/long/vm/machine the root cgroup."""
import json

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
