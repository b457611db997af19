"""Commands that find the caller's jobs without their IDs."""
import os

import pytest

import harness


def on_terminal(divvy, *words):
    return harness.on_terminal([divvy.client, *words], divvy.env, columns=200)


def test_the_default_is_the_latest_job(divvy):
    assert "You have submitted none" in on_terminal(divvy, "why")
    divvy.submit("--hold", "--name", "older", "--", "true")
    job = divvy.submit("--name", "newer", "--on-end", "true", "--", "echo", "its output")
    divvy.wait(job)
    divvy.wait(job + 1)  # the notification is a later job, but the user did not submit it
    for verb, expected in ("logs", "its output"), ("why", "completed"), ("show", "echo"):
        first, rest = on_terminal(divvy, verb).split("\n", 1)
        assert first == f"divvy: your latest job is #{job} (newer)" and expected in rest
        piped = divvy.run(verb, check=False)
        assert piped.returncode == 0 and expected in piped.stdout and first in piped.stderr

    array = divvy.submit("--hold", "--array", "0-2", "--name", "sweep", "--", "true")
    divvy.run("cancel", f"{array}_0")
    assert on_terminal(divvy, "why").startswith(f"divvy: your latest job is #{array} (sweep)\n#{array}_1 ")


@pytest.mark.root
def test_other_users_jobs_are_not_mine(divvy):
    mine = divvy.submit("--hold", "--name", "sweep", "--", "true")
    theirs = divvy.submit("--hold", "--array", "0-199", "--name", "sweep", "--output", "/dev/null", "--", "true",
                          user=2, cwd="/")
    divvy.run("cancel", f"{theirs}_199")
    assert f"your latest job is #{mine} " in on_terminal(divvy, "why")
    assert divvy.json("cancel", "--name", "sweep")["cancelled"] == [mine]
    assert divvy.run("wait", "--mine").stdout == ""
    assert divvy.json("cancel", "--name", "sweep", "--user", "bin")["cancelled"] == [theirs]


def test_cancel_by_name(divvy):
    jobs = [divvy.submit("--hold", "--name", name, "--", "true") for name in ("sweep", "sweep-2", "sweep")]
    for words in (["--name", ""], ["--name", "sweep", jobs[1]], ["--name", "sweep", "--name", "sweep-2"]):
        assert divvy.run("cancel", *words, check=False).returncode == 2
    assert divvy.json("cancel", "--name", "sweep")["cancelled"] == [jobs[0], jobs[2]]
    assert [job["id"] for job in divvy.json("queue")["jobs"]] == [jobs[1]]


def test_wait_for_all_my_jobs(divvy):
    divvy.wait(divvy.submit("--", "false"))
    assert divvy.run("wait", "--mine").returncode == 0
    assert divvy.wait(divvy.submit("--", divvy.client, "wait", "--mine"))["state"] == "completed"

    first = divvy.submit("--", "sh", "-c", "until [ -e go ]; do sleep 0.05; done")
    array = divvy.submit("--hold", "--array", "0-1", "--", "sh", "-c", "exit $((DIVVY_ARRAY_INDEX * 7))")
    assert divvy.run("wait", "--mine", first, check=False).returncode == 125
    assert divvy.run("wait", "--mine", "--timeout", "0s", check=False).returncode == 124

    def ends_jobs_once_it_waits(drawn):
        if "waiting for 3 jobs" in drawn and not (divvy.root.parent / "go").exists():
            (divvy.root.parent / "go").touch()
            divvy.run("release", array)
        return False
    drawn = harness.on_terminal(["/bin/sh", "-c", f"{divvy.client} wait --mine; echo result=$?"], divvy.env,
                                enough=ends_jobs_once_it_waits)
    assert "result=7" in drawn


def test_a_uid_selects_its_users_jobs(divvy):
    uid = os.getuid()
    job = divvy.submit("--hold", "--", "true")
    assert [one["id"] for one in divvy.json("queue", "--user", uid)["jobs"]] == [job]
    assert "none was cancelled" in divvy.run("cancel", "--user", uid + 1).stderr
    assert divvy.json("cancel", "--user", uid)["cancelled"] == [job]


@pytest.mark.root
def test_a_report_by_uid_names_the_user(divvy):
    assert "try --user root" in divvy.run("usage", "--user", 0).stderr
