"""Words from other queues are carried out, for the caller's own jobs only."""

import pathlib

import pytest

import harness


def typed(divvy, line):
    return harness.on_terminal([divvy.client, *line.split()], divvy.env, columns=80).strip()


def unfinished(divvy):
    return [job["id"] for job in divvy.json("ls")["jobs"]]


def test_options_of_other_tools(divvy):
    for _ in range(2):
        divvy.run("add", "--stashed", "true")
    line = "--label x --detach --gres gpu:1 --after 1,2 --walltime=2h echo --after 1 --rm"
    job = divvy.json("status", divvy.submit(*line.split()))
    assert (job["name"], job["dependency"], job["limit_us"]) == ("x", "afterok:1:2", 7200 * 10**6)
    assert job["argv"] == ["echo", "--after", "1", "--rm"]
    job = divvy.json("info", divvy.submit("--name", "--rm", "-d", "1", "--delay", "2h", "true"))
    assert (job["name"], job["dependency"]) == ("--rm", "afterok:1")
    assert job["begin_wall_us"] > job["submit_wall_us"]
    assert "give it once" in divvy.run("submit", "--after", "1", "--after", "2", "true", check=False).stderr
    divvy.run("cancel", "--name", "all")
    assert unfinished(divvy) == [1, 2, 3, 4]


def test_a_changed_task_is_confirmed_by_its_index(divvy):
    divvy.submit("--array", "1-2", "--time", "1h", "sleep", "600")
    divvy.wait_state(2, "running")
    assert typed(divvy, "change 1_2 --time 30m") == "divvy: changed #1_2"


def test_ranges_and_confirmations(divvy):
    for _ in range(4):
        divvy.submit("--begin", "tomorrow", "true")
    assert typed(divvy, "stash 1-2") == "divvy: held #1, #2"
    assert typed(divvy, "resume 1,2") == "divvy: resumed #1, #2"
    assert typed(divvy, "edit 3 --name 1-2") == "divvy: changed #3"
    assert divvy.json("show", 3)["name"] == "1-2"
    assert typed(divvy, "pause") == "divvy: paused #1, #2, #3, #4; jobs that you submit later still start"
    assert divvy.run("release", "--all").stderr == ""
    divvy.run("rm", 2)
    assert divvy.json("cancel", "1-3")["cancelled"] == [1, 3]
    for wrong in "4-1", "4-", "0-4", "5-9":
        assert divvy.run("cancel", wrong, check=False).returncode != 0
    assert unfinished(divvy) == [4]


def test_batches_and_reruns_confirm_in_one_line(divvy):
    jobs = divvy.root.parent / "jobs"
    jobs.write_text("true\ntrue\n")
    batch = f"submit --gpus 1 --hold --output /dev/null --batch {jobs}"
    assert typed(divvy, batch) == "submitted #1 and 1 more; to list them: divvy show 1 --sweep"
    assert typed(divvy, f"{batch} --quiet").split() == ["3", "4"]
    assert typed(divvy, "submit --again 1") == "submitted #5"
    assert typed(divvy, "submit --again 1 --quiet") == "6"
    assert typed(divvy, "submit --again 3 --sweep") == "submitted #7 and 1 more; to list them: divvy show 7 --sweep"
    assert "--next" in divvy.run("change", 1, "--priority", 9, check=False).stderr


def test_retry_takes_several_jobs(divvy):
    for name in "abc":
        divvy.submit("--hold", "--name", name, "true")
    divvy.run("cancel", "--mine")
    assert divvy.run("retry", 1, 2, "--wait", check=False).returncode != 0
    assert divvy.run("retry", 3, "1-2", "--time", "1h").stdout.split() == ["4", "5", "6"]
    copies = [divvy.show(job) for job in (4, 5, 6)]
    assert [(job["name"], job["limit_us"]) for job in copies] == [(name, 3600 * 10**6) for name in "cab"]


def test_the_state_decides_what_a_word_means(divvy):
    work = divvy.root.parent
    job = divvy.submit("echo $$ >new && mv new pid && exec sleep 600", cwd=work)
    divvy.wait_state(job, "running")
    harness.until((work / "pid").exists, "the job's PID")
    status = pathlib.Path("/proc", (work / "pid").read_text().strip(), "status")
    for word in "rm", "retry", "restart":
        assert divvy.run(word, job, check=False).returncode != 0
    assert unfinished(divvy) == [job]
    assert "paused" in typed(divvy, f"pause {job}")
    harness.until(lambda: "(stopped)" in status.read_text(), "the pause")
    divvy.run("resume", job)
    harness.until(lambda: "(stopped)" not in status.read_text(), "the end of the pause")
    divvy.run("kill", job)
    divvy.wait_state(job, "cancelled")

    sweep = divvy.submit("--param", "n=0,1", "echo {n} >>runs; exit {n}", cwd=work)
    assert divvy.run("wait", f"{sweep}-99", check=False).returncode == 1
    assert divvy.run("retry", sweep, "--wait", check=False).returncode == 1
    assert sorted((work / "runs").read_text().split()) == ["0", "1", "1"]


@pytest.mark.slow
@pytest.mark.root
def test_an_operators_guess_leaves_other_users_jobs(divvy):
    divvy.submit("--hold", "true")
    divvy.submit("--hold", "--output", "/dev/null", "true", user=2, cwd="/")
    for line in (
        "kill 2",
        "stop 1 2",
        "kill 1 -- 2",
        "kill --user bin",
        "continue 2",
        "kill --json 2",
        "rm --sweep 2",
        "edit 1 --next 2",
        "cancel --all --user bin",
        "cancel 1,2",
    ):
        assert divvy.run(*line.split(), check=False).returncode != 0, line
    assert unfinished(divvy) == [1, 2]
    for line in "cancel 1-99", "kill 1-99", "cancel --all", "cancel all", "kill -a", "cancel --waiting":
        divvy.submit("--hold", "true")
        divvy.run(*line.split())
        assert unfinished(divvy) == [2], line
