"""One research project, from its first run until only the history knows it."""

import csv
import pathlib
import re

import pytest
import time_limits
from git_projects import git, repository
from harness import until

# A job that ends at once keeps no commit if that takes over half a second to read.
AWAIT_COMMIT = """until divvy show --json $DIVVY_JOB_ID | grep -q '"modified": *false'; do sleep 0.05; done"""
# As the Trainer of Transformers does, it saves and exits with 0 on SIGTERM.
TRAIN = f"""
echo "job $DIVVY_ATTEMPT"
{AWAIT_COMMIT}
case $1-$DIVVY_ATTEMPT in
slow-*.1 | hopeless-*.1)
    trap 'echo saved; exit 0' TERM
    touch "../training-$DIVVY_ATTEMPT"
    while :; do sleep 0.05; done ;;
fragile-*) [ -e ../data ] || {{ echo "KeyError: data"; exit 3; }} ;;
esac
echo "score of $1"
"""
OPTIONS = "--freeze", "--gpus=1", "--time=1h", "--signal=TERM@30m", "--retries=1", "-o", "logs/{lr}.log", "--"
HALF_HOUR = 1800


@pytest.fixture
def divvy(box):
    box.machine.up("rtx4090")
    box.divvy.configure("cards:\n  default: {pool: queue}\n")
    return box.divvy.start()


@pytest.fixture
def net(box):
    return repository(box.folder.resolve() / "my net", {"train.sh": TRAIN, ".gitignore": "logs/\n*.out\n"})


def trains(box, job):
    until((box.folder / f"training-{job}.1").exists, f"job {job} trains")
    box.divvy.wait_for_starts()


def table(divvy, sweep):
    return list(csv.DictReader(divvy.run("show", "--csv", sweep).stdout.splitlines()))


def columns(rows, *names):
    return [tuple(row[name] for name in names) for row in rows]


def first_line(path):
    return pathlib.Path(path).read_text().splitlines()[0]


def expire(divvy, *jobs):
    def are_gone():
        divvy.kill()
        divvy.configure("retention: 1s\n")
        divvy.start()  # Old jobs are deleted at a start.
        return all(divvy.ask("GET", f"/v1/jobs/{job}")[0] == 404 for job in jobs)

    until(are_gone, "the jobs have expired", every=1)


@pytest.mark.slow
def test_a_project_is_continued_steered_repeated_and_traced(box, divvy, net):
    commit = git(net, "rev-parse", "HEAD").strip()
    values = "lr=hopeless,slow,fragile,wild"
    sweep = divvy.submit("--hold", "--param", values, *OPTIONS, "sh", "train.sh", "{lr}", cwd=net)
    slow, fragile = sweep + 1, sweep + 2
    evaluation = divvy.submit("-d", f"afterok:{sweep}", "--", "sh", "-c", "cat logs/*.log >>../evaluated", cwd=net)
    (net / "train.sh").write_text("echo half-edited; exit 1\n")
    git(net, "commit", "-qam", "the next idea")

    # One task is held, and one waits, when their values are dropped.
    divvy.run("release", "1_[1-3]")
    trains(box, slow)
    steered = divvy.run("change", sweep, "--param", "lr=slow,fragile,good").stdout
    assert steered == "added: 1_4\ndropped: 1_[0,3] (2 tasks)\n"
    divvy.kill()
    time_limits.shorten(divvy, slow, 1, HALF_HOUR)
    # divvyd would restore the limit of a run that has not ended.
    until((divvy.root / f"var/lib/divvy/jobs/{slow}.1/exit").exists, "the run has ended")
    divvy.start()
    assert divvy.run("wait", "--sweep", sweep, check=False).returncode == 3
    assert divvy.wait(evaluation)["state"] == "cancelled"

    # The rerun repeats the failure alone, and the evaluation follows it.
    (box.folder / "data").touch()
    preview = divvy.run("submit", "--again", sweep, "--sweep", "--failed", "--dry-run").stdout
    assert [lr for lr in ("hopeless", "slow", "fragile", "wild", "good") if lr in preview] == ["fragile"]
    rerun = int(divvy.run("retry", sweep).stdout)
    assert divvy.wait(rerun + 1)["state"] == "completed"
    assert (box.folder / "evaluated").read_text().count("score of") == 3

    # After the end, a reviewer asks for another value, and the best task is repeated.
    assert divvy.run("change", sweep, "--param", "lr=slow,fragile,good,late").stdout == "added: 1_5\n"
    divvy.run("wait", "--sweep", sweep)
    repetition = divvy.submit("--again", "1_4")
    divvy.run("wait", repetition)
    assert {f"job {slow}.1", "saved", f"job {slow}.2"} <= set(divvy.run("logs", "1_1").stdout.splitlines())
    assert divvy.run("logs", "1_2").stdout.count("KeyError") == 2

    rows = table(divvy, sweep)
    assert columns(rows, "param_lr", "state", "runs", "last_line", "commit", "modified") == [
        (lr, "completed", runs, f"score of {lr}", commit, "false")
        for lr, runs in (("slow", "2"), ("fragile", "3"), ("good", "1"), ("late", "1"))
    ]
    runs = divvy.json("history")["jobs"]
    for row, jobs in zip(rows, ([slow], [fragile, rerun])):
        seconds = sum(run["end_wall_us"] - run["start_wall_us"] for run in runs if run["id"] in jobs) / 1e6
        assert float(row["seconds"]) == pytest.approx(seconds, abs=0.01)

    # A month later, each number still leads to its code, its own log and its cost.
    expire(divvy, sweep, repetition)
    assert table(divvy, sweep) == rows
    assert divvy.json("show", "--sweep", sweep)["state"] == "completed"
    assert "1, this is job 2" in divvy.run("show", "1_1").stdout
    trainings = [run for run in divvy.json("history")["jobs"] if run["argv"][1] == "train.sh"]
    assert len(trainings) == 8
    for run in trainings:
        assert (run["cwd"], run["git"]) == (str(net), {"commit": commit, "modified": False})
        assert first_line(run["outputs"][0]) == f"job {run['id']}.1"
    (project,), (user,) = (divvy.json("usage", "--by", by)["lines"] for by in ("directory", "user"))
    assert project["key"] == str(net) and project["held_card_hours"] == pytest.approx(user["held_card_hours"])
    assert project["held_card_hours"] > 0


@pytest.mark.slow
def test_a_repeated_sweep_keeps_the_tasks_that_replaced_failures(box, divvy):
    command = "sh", "-c", "[ {n} = 2 ] || [ -e data ] && echo score {n}"
    divvy.run("submit", "--wait", "--param", "n=1..3", "--", *command, check=False)
    (box.folder / "data").touch()
    repetition = divvy.submit("--again", 1)
    divvy.run("wait", repetition)
    tables = [table(divvy, sweep) for sweep in (1, repetition)]
    assert [columns(rows, "state") for rows in tables] == [[("completed",)] * 3] * 2
    expire(divvy, 1, repetition)
    assert [table(divvy, sweep) for sweep in (1, repetition)] == tables


@pytest.mark.slow
def test_the_runs_of_a_retried_job_add_up(divvy):
    job = divvy.submit("--gpus=1", "--retries=2", "--", "sh", "-c", "sleep 0.7; exit 1")
    divvy.wait(job)
    runs = divvy.json("history")["jobs"]
    seconds = sum(run["end_wall_us"] - run["start_wall_us"] for run in runs) / 1e6
    assert len(runs) == 3
    (used,) = divvy.json("usage")["lines"]
    assert used["held_card_hours"] * 3600 == pytest.approx(seconds, abs=0.01)
    (shown,) = re.findall(r"^ran +(\d+)s in 3 runs$", divvy.run("show", job).stdout, re.M)
    assert int(shown) == pytest.approx(seconds, abs=1)


@pytest.mark.slow
def test_a_backup_keeps_used_retries_origins_and_changed_values(box, divvy, net):
    commit = git(net, "rev-parse", "HEAD").strip()
    script = "echo {n} >>../ran; [ {n} = 2 ] || exit 0; until [ -e ../go ]; do sleep 0.05; done; exit 1"
    sweep = divvy.submit(
        "--gpus=1", "--retries=2", "--param", "n=1..3", "--", "sh", "-c", f"{AWAIT_COMMIT}; {script}", cwd=net
    )
    ran = box.folder / "ran"
    until(lambda: ran.exists() and ran.read_text().split() == ["1", "2"], "the second task runs")
    divvy.run("hold", sweep, f"{sweep}_1")
    divvy.run("change", sweep, "--param", "n=1,2,4")
    (box.folder / "go").touch()
    divvy.wait_state(sweep + 1, "pending")
    rows, history = table(divvy, sweep), divvy.json("history")["jobs"]
    copy = divvy.run("backup", "create").stdout.strip()

    divvy.run("change", sweep, "--param", "n=1,2,4,5")
    divvy.run("backup", "restore", "--yes", copy)
    until(divvy.answers, "divvyd has restarted")
    kept = "task", "param_n", "state", "runs", "seconds", "commit", "modified"
    assert columns(table(divvy, sweep), *kept) == columns(rows, *kept)
    assert divvy.json("history")["jobs"] == history

    assert divvy.run("change", sweep, "--param", "n=1,2,4,6").stdout == "added: 1_4\n"
    divvy.run("release", sweep)
    assert divvy.run("wait", sweep, check=False).returncode == 1
    assert sorted(ran.read_text().split()) == ["1", "2", "2", "2", "4", "6"]
    assert columns(table(divvy, sweep), "param_n", "runs", "commit", "modified") == [
        (n, runs, commit, "false") for n, runs in (("1", "1"), ("2", "3"), ("4", "1"), ("6", "1"))
    ]
