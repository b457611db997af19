"""Finding the failed tasks of an array, and submitting them again."""
import re

import pytest


def test_failed_tasks_are_shown_and_can_be_resubmitted(box, divvy):
    job = divvy.submit("--array", "0-5", "--name", "sweep", "--", "sh", "-c",
                       "case $DIVVY_ARRAY_INDEX in 3|5) test -e fixed;; esac")
    assert divvy.run("wait", job, check=False).returncode == 1
    lines = divvy.run("show", job).stdout.splitlines()
    assert lines[0] == "#1_[0-5] sweep  2 failed, 4 completed"
    assert [line.split()[0] for line in lines[2:8] if line.split()[1] == "failed"] == ["1_3", "1_5"]
    assert lines[-1].endswith(": divvy submit --again 1 --sweep --failed")
    assert divvy.run("show", "1_0").stdout.startswith("#1_0 sweep  completed\n")
    (box.folder / "fixed").touch()
    again = int(divvy.run(*lines[-1].split()[-5:], "--wait").stdout)
    assert divvy.run("show", again).stdout.startswith("#1_[0-5] sweep  6 completed\n")


def test_again_takes_tasks_and_a_limit(divvy):
    divvy.submit("--array", "0-2", "--hold", "--", "true")
    for job, array, result in ("1", "%2", "0-2%2"), ("1_[1-2]", "%1", "1-2%1"):
        assert f"_[{result}] " in divvy.run("show", divvy.submit("--again", job, "--array", array)).stdout
    for job, array in ("1_1", "2"), ("1", "x"), ("1", ""), ("1", "0-99999"):
        refused = divvy.run("submit", "--again", job, "--array", array, check=False)
        assert refused.returncode in (1, 2) and "array" in refused.stderr


def test_reasons_name_tasks_as_the_queue_does(divvy):
    divvy.submit("--array", "4-6", "--gpus", "1", "--time", "1h", "--", "sleep", "1000")
    divvy.wait_state(2, "running")
    waiting = divvy.submit("--gpus", "2", "--", "true")
    for command in ["queue"], ["show", 3], ["why", waiting]:
        output = divvy.run(*command).stdout
        assert re.search("#1_[45]", output) and not re.search(r"#[123]\b", output), output
    assert divvy.run("why", 3).stdout.startswith("#1_6 is waiting")
    assert re.search("#1_[45] ", divvy.show(3)["reason"])
    assert not re.search(r"#[12]\b", divvy.run("why", "--json", waiting).stdout)


@pytest.mark.slow
def test_a_large_array_is_summarized_also_beyond_the_list_of_ended_jobs(divvy):
    job = divvy.submit("--array", "1-10010", "--name", "sweep", "--hold", "--", "true")
    divvy.submit("--array", "1-3", "--hold", "--", "true")
    divvy.run("cancel", "1_5")
    divvy.run("release", "1_7")
    divvy.wait_state(7, "completed")
    lines = divvy.run("show", job).stdout.splitlines()
    states = dict(line.split()[:2] for line in lines if line.startswith("1_"))
    assert (states["1_5"], states["1_7"], states["1_1"]) == ("cancelled", "completed", "held")
    assert "10008 held" in lines[0]
    divvy.run("cancel", job)
    assert divvy.run("show", job).stdout.startswith("#1_[1-10010] sweep  10009 cancelled, 1 completed\n")
