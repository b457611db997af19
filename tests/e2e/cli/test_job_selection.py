"""Every subcommand that takes jobs accepts the same IDs, ranges and filters."""

import pathlib
import shlex
import time

import pytest

import harness

NOBODY = 65534
LATER = ("--begin", "now+2h", "--chdir", "/", "--output", "/dev/null")
REPLACES_ITS_WORKER = """
import os, time
previous = 0
while worker := os.fork():
    if previous:
        os.kill(previous, 9)
        os.waitpid(previous, 0)
    previous = worker
    os.write(1, b".")
while os.write(1, b"."):
    time.sleep(0.01)
"""


def holds(divvy):
    return [job["hold"] for job in divvy.json("queue", "--state", "waiting")["jobs"]]


def states(divvy, *jobs):
    return [divvy.show(job)["state"] for job in jobs]


def submit_lines(box, divvy, lines, *options):
    (box.folder / "jobs.txt").write_text("\n".join(lines))
    return divvy.json("submit", *options, "--batch", "jobs.txt")["ids"]


@pytest.mark.smoke
def test_pause_stops_the_running_task_and_holds_the_others(box, divvy):
    script = "echo $$ >new; mv new pid; until [ -e go ]; do sleep 0.1; done"
    sweep = divvy.submit("--array", "1-3%1", "--", "bash", "-c", script)  # dash, within vfork, would not show the stop
    harness.until((box.folder / "pid").exists, "the first task's PID")
    status = pathlib.Path("/proc", (box.folder / "pid").read_text().strip(), "status")
    divvy.wait_state(sweep, "running")
    assert divvy.run("pause", sweep).stderr.endswith("uses its time, because it has no GPU\n")
    harness.until(lambda: "(stopped)" in status.read_text(), "the pause")
    assert [divvy.show(sweep + task)["hold"] for task in range(3)] == [None, "user", "user"]
    (box.folder / "go").touch()
    assert divvy.run("resume", sweep).stderr == ""
    divvy.run("wait", sweep)
    for verb in "pause", "resume":
        assert divvy.run(verb, sweep, check=False).returncode == 1


@pytest.mark.slow
def test_pause_also_stops_a_process_that_is_started_meanwhile(box, divvy):
    steps = box.folder / "steps"
    job = divvy.submit("--output", steps, "--", "python3", "-IS", "-c", REPLACES_ITS_WORKER)

    def makes_progress():
        before = steps.read_text().count(".")
        time.sleep(0.05)
        return steps.read_text().count(".") > before

    harness.until(steps.exists, "the job's output")
    for _ in range(20):
        harness.until(makes_progress, "the job works")
        divvy.run("pause", job)
        harness.until(lambda: not makes_progress(), "the pause")
        divvy.run("resume", job)
    divvy.run("pause", job)  # so that no process escapes the cleanup either


def test_a_range_skips_unsuitable_jobs_wherever_it_stands(divvy):
    for _ in range(3):
        divvy.submit(*LATER, "--", "true")
    divvy.run("hold", 2)
    assert divvy.json("release", "1-3") == {"jobs": [2]}
    assert divvy.run("release", "1-3", check=False).returncode == 4
    running = divvy.submit("--name", "kept", "--", "sleep", "600")
    divvy.wait_state(running, "running")
    assert divvy.json("change", "--no-requeue", "2-4") == {"jobs": [2, 3]}
    assert divvy.json("signal", "CONT", "1-4") == {"jobs": [running]}
    divvy.run("cancel", running)
    assert divvy.run("logs", "-f", "4-9").returncode == 0


def test_filters_reach_every_subcommand(divvy):
    for name, command in ("a", "echo first"), ("b", "echo second; false"), ("b", "echo third"):
        divvy.wait(divvy.submit("--name", name, "--", "sh", "-c", command))
    assert divvy.run("logs", "--name", "a").stdout == "first\n"
    assert divvy.json("show", "--state", "failed")["id"] == divvy.json("why", "--state", "failed")["id"] == 2
    assert divvy.run("show", "--name", "c", check=False).returncode == 4
    for words, found in ("--name b", [2, 3]), ("--failed", [2]), ("--name a --last 1", [1]):
        assert [job["id"] for job in divvy.json("history", *words.split())["jobs"]] == found
    assert divvy.json("usage", "--mine") == divvy.json("usage", "--user", divvy.show(1)["user"])

    assert divvy.run("retry", "--begin", "now+2h", "--mine").stdout.split() == ["4"]
    assert divvy.run("retry", "--mine", check=False).returncode == 4
    array = divvy.submit(*LATER, "--name", "c", "--array", "1-2", "--", "true")
    assert divvy.json("hold", "--name", "c") == {"jobs": [array]}
    assert divvy.json("change", "--state", "waiting", "--nice", 3) == {"jobs": [4, array]}
    assert divvy.run("wait", "--name", "c", "--timeout", "0s", check=False).returncode == 124
    assert divvy.json("requeue", "--mine") == {"jobs": []}
    assert divvy.json("resume", "--state", "waiting") == {"jobs": [array]}


def test_a_name_beside_a_filter_neither_renames_nor_repeats_other_jobs(divvy):
    divvy.wait(divvy.submit("--name", "other", "--", "false"))
    waiting = divvy.submit(*LATER, "--name", "other", "--", "true")
    for words in "change --state waiting --name train --time 10m", "retry --mine --name train":
        assert divvy.run(*words.split(), check=False).returncode == 2
    assert [job["name"] for job in divvy.json("queue", "--all")["jobs"]] == ["other", "other"]
    divvy.run("change", waiting, "--name", "train")
    assert divvy.show(waiting)["name"] == "train"


def test_retry_repeats_a_cancelled_job_only_on_request(divvy):
    divvy.run("cancel", divvy.submit(*LATER, "--name", "mistake", "--", "true"))
    divvy.wait(divvy.submit("--name", "failure", "--", "false"))
    for words, name in ("--mine", "failure"), ("--state cancelled", "mistake"):
        copies = divvy.run("retry", "--begin", "now+2h", *words.split()).stdout.split()
        assert [divvy.show(int(copy))["name"] for copy in copies] == [name]


def test_waiting_for_the_name_of_a_failed_job_is_no_success(divvy):
    divvy.wait(divvy.submit("--name", "train", "--", "false"))
    assert divvy.run("wait", "--name", "train", check=False).returncode == 125


def test_a_refused_selection_does_not_mislead(divvy):
    divvy.wait_state(divvy.submit("--no-requeue", "--", "sleep", "600"), "running")
    assert "no requeueable job" in divvy.run("requeue", "--mine").stderr
    assert "as running if it has started" in divvy.run("cancel", "--state", "paused", check=False).stderr


def test_retry_takes_an_option_before_the_id(divvy):
    job = divvy.submit("--", "false")
    divvy.wait(job)
    copy = divvy.show(int(divvy.run("retry", "--time", "2h", job, "--", "true").stdout))
    assert (copy["limit_us"], copy["argv"]) == (7200 * 10**6, ["true"])


@pytest.mark.root
def test_an_operator_reaches_other_users_jobs_only_by_id_or_user(divvy):
    divvy.submit(*LATER, "--name", "same", "--", "true")
    divvy.submit(*LATER, "--name", "same", "--", "true", user=NOBODY)
    for words in "hold 1-2", "pause", "pause 1-2", "hold --name same", "pause --state waiting":
        divvy.run(*words.split())
        assert holds(divvy) == ["user", None], words
    assert divvy.run("pause", 1, user=NOBODY, check=False).returncode == 5
    divvy.run("pause", "--user", NOBODY)
    divvy.run("resume", "1-2")
    assert holds(divvy) == [None, "operator"]


@pytest.mark.parametrize(
    "words", ["hold --sweep 3", "pause --sweep 2", "hold --mine", "hold 2-22", "hold --state waiting"]
)
def test_no_line_of_a_batch_file_starts_during_its_hold(box, divvy, words):
    """The first line keeps the free GPU from the others, until it is held."""
    divvy.run("pool", "all", "queue")
    divvy.wait_state(divvy.submit("--gpus", "1", "--time", "1h", "--", "sleep", "600"), "running")
    lines = ["--gpus 2 -- true"] + ["--gpus 1 -- sleep 600"] * 20
    jobs = submit_lines(box, divvy, lines, "--time", "2h")
    assert divvy.json(*words.split()) == {"jobs": jobs}
    assert holds(divvy) == ["user"] * len(jobs)


def test_a_range_or_name_reaches_only_its_part_of_a_batch_file(box, divvy):
    submit_lines(box, divvy, ["--name a -- true", "--name a -- true", "--name b -- true"], *LATER)
    assert divvy.json("hold", "2-3") == {"jobs": [2, 3]}
    assert divvy.json("release", "--name", "b") == {"jobs": [3]}
    assert holds(divvy) == [None, "user", None]
    assert divvy.json("change", "1-2", "--nice", 3) == {"jobs": [1, 2]}
    assert divvy.json("change", "1-3", "--nice", 4) == {"jobs": [1, 2, 3]}
    status, _ = divvy.ask("POST", "/v1/cancel", {"jobs": [{"id": 1, "indices": "0", "batch": True}]})
    assert (status, states(divvy, 1, 2, 3)) == (400, ["pending"] * 3)


def test_a_line_that_pauses_all_jobs_does_not_suspend_itself(box, divvy):
    command = f"-- {shlex.quote(str(harness.PROGRAMS / 'divvy'))} pause"
    first, _ = submit_lines(box, divvy, [command, "--begin now+2h -- true"])
    divvy.run("wait", first)
    assert holds(divvy) == ["user"]


@pytest.mark.parametrize("option, words", [("--hold", "release"), ("--begin=now+2h", "change --begin now")])
def test_the_lines_of_a_batch_file_become_eligible_together(box, divvy, option, words):
    divvy.run("pool", "all", "queue")
    lines = ["--nice 10 -- sleep 600"] * 20 + ["-- sleep 600"]
    jobs = submit_lines(box, divvy, lines, "--gpus", "2", option)
    assert divvy.json(*words.split(), "--sweep", jobs[0]) == {"jobs": jobs}
    harness.until(lambda: "running" in states(divvy, *jobs), "a start")
    assert states(divvy, jobs[0], jobs[-1]) == ["pending", "running"]


def test_the_id_of_a_batch_file_reaches_only_its_own_reruns(box, divvy):
    jobs = submit_lines(box, divvy, ["true", "false", "false"])
    divvy.run("wait", "--sweep", jobs[0], check=False)
    reruns = divvy.json("retry", "--sweep", jobs[0], "--begin", "now+2h")["ids"]
    assert divvy.json("hold", "--sweep", jobs[0]) == {"jobs": reruns}
    assert divvy.json("cancel", "--sweep", jobs[0]) == {"cancelled": reruns, "count": 2}
    copies = divvy.json("submit", "--again", jobs[0], "--sweep", "--begin", "now+2h")["ids"]
    divvy.run("cancel", "--sweep", jobs[0])
    assert states(divvy, *copies) == ["pending", "cancelled", "cancelled"]


def test_a_late_part_of_a_batch_file_obeys_the_limit_on_failures(box, divvy):
    (first,) = submit_lines(box, divvy, ["false"], "--max-failures", 1)
    divvy.wait(first)
    _, part = divvy.ask("POST", f"/v1/batch/again?batch_id={first}", {"jobs": [{"id": first}]})
    assert "--max-failures" in divvy.show(part["ids"][0])["reason"]
