"""`divvy change --param` adds values to a sweep and drops them, and --failed respects the owner's decisions."""

import csv
import io
import shutil
import signal
import subprocess

import harness
import pytest
from git_projects import repository
from harness import until

REPORT = ("--on-sweep-end", "echo $DIVVY_SWEEP_FAILED/$DIVVY_SWEEP_JOBS >> ends")
GRID = ("--param", "lr=1,50", "--param", "seed=1..2")
RECORD = ("--", "sh", "-c", "echo {lr}/{seed} | tee -a ran")
GATED = ("--", "sh", "-c", "echo {n} >> ran; until [ -e go{n} ]; do sleep 0.05; done")


def change(divvy, sweep, *lists):
    return divvy.run("change", sweep, *(f"--param={one}" for one in lists)).stdout


def refusal(divvy, *words, **options):
    done = divvy.run(*words, check=False, **options)
    assert done.returncode != 0
    return done.stderr


def table(divvy, sweep):
    rows = csv.DictReader(io.StringIO(divvy.run("show", "--csv", sweep).stdout))
    return [row["last_line"] for row in rows]


def written(box, name):
    file = box.folder / name
    return file.read_text().split() if file.exists() else []


def when_idle(divvy, box, name):
    until(lambda: not divvy.json("queue")["jobs"], "all jobs and their hooks have ended")
    return written(box, name)


@pytest.mark.smoke
def test_values_join_and_leave_a_sweep_across_a_crash(divvy, box):
    sweep = divvy.submit("--hold", *GRID, "--array", "%1", *REPORT, *RECORD)
    evaluation = divvy.submit("-d", f"afterok:{sweep}", "--", "cp", "ran", "evaluated")
    assert change(divvy, sweep, "lr=1,2") == "added: 1_[4-5] (2 tasks)\ndropped: 1_[2-3] (2 tasks)\n"
    divvy.kill()
    divvy.start()
    assert change(divvy, sweep, "lr=2,1") == "no task was added or dropped\n"
    assert change(divvy, sweep, "seed=2..3") == "added: 1_[6-7] (2 tasks)\ndropped: 1_[0,4] (2 tasks)\n"
    assert not written(box, "ran")
    divvy.run("release", sweep)
    divvy.run("wait", sweep, evaluation)
    expected = ["1/2", "2/2", "2/3", "1/3"]
    assert written(box, "evaluated") == table(divvy, sweep) == expected
    assert divvy.run("logs", "1_6").stdout == "2/3\n"
    assert divvy.show(sweep + 1)["params"] == {"lr": "1", "seed": "2"}
    assert divvy.show(sweep)["sweep"]["state"] == "completed"
    assert divvy.run("wait", "--sweep", sweep).stderr == ""
    assert divvy.run("wait", "1_2", check=False).returncode == 130
    assert "dropped" in refusal(divvy, "submit", "--again", sweep, "--sweep", "--failed")
    assert when_idle(divvy, box, "ends") == ["0/4"]
    copy = divvy.submit("--again", sweep)
    divvy.run("wait", copy)
    assert table(divvy, copy) == expected


@pytest.mark.skipif(not shutil.which("git"), reason="git is not here")
def test_an_ended_sweep_continues_with_its_frozen_code_and_keeps_its_logs(divvy, box):
    project = repository(box.folder.resolve() / "net", {"train.sh": "echo old$1"})
    report = ("--on-sweep-end", "echo $DIVVY_SWEEP_JOBS >> ../ends")
    sweep = divvy.submit("--freeze", "--param", "n=1", "-o", "log", *report, "--", "sh", "train.sh", "{n}", cwd=project)
    assert when_idle(divvy, box, "ends") == ["1"]
    (project / "train.sh").write_text("echo new$1")
    assert change(divvy, sweep, "n=2") == "added: 1_1\n"
    assert when_idle(divvy, box, "ends") == ["1", "2"]
    assert written(box, "net/log") == ["old1", "old2"]
    assert change(divvy, sweep, "n=1,2") == "no task was added or dropped\n"


def test_a_wait_covers_the_tasks_that_join_meanwhile(divvy, box):
    sweep = divvy.submit("--param", "n=1..3", "--array", "%1", *GATED)
    until(lambda: written(box, "ran"), "the first task runs")
    script = f'"$0" wait --timeout {int(harness.PATIENCE)}s {sweep} && cp ran waited'
    with subprocess.Popen(["sh", "-c", script, divvy.client], env=divvy.env, cwd=box.folder) as waiter:
        try:
            divvy.submit("--hold", "--", "true")
            printed = [change(divvy, sweep, "n=3,4"), change(divvy, sweep, "n=2..4")]
        finally:
            for n in range(1, 5):
                (box.folder / f"go{n}").touch()
    assert waiter.returncode == 0
    running = "still running with a dropped value: 1_0\n"
    assert printed == ["added: 1_3\ndropped: 1_1\n" + running, "added: 1_4\n" + running]
    assert written(box, "waited") == ["1", "3", "4", "2"]


def test_added_tasks_are_rerun_changed_and_cancelled_with_their_sweep(divvy, box):
    sweep = divvy.submit("--param", "n=1", "--", "sh", "-c", "echo {n}; [ {n} = 1 ]")
    other = divvy.submit("--hold", "--", "true")
    change(divvy, sweep, "n=1..3")
    assert divvy.run("wait", sweep, check=False).returncode == 1
    rerun = divvy.submit("--again", sweep, "--failed", "--begin", "now+2h")
    assert change(divvy, rerun, "n=1,2") == "dropped: 1_2\n"
    divvy.run("change", "--sweep", sweep, "--begin", "now", "--", "echo", "fixed{n}")
    divvy.run("wait", "--sweep", sweep)
    assert table(divvy, sweep) == ["1", "fixed2"]

    held = divvy.submit("--hold", "--param", "n=1", "--", "true")
    between = divvy.submit("--hold", "--", "true")
    change(divvy, held, "n=1..3")
    divvy.run("change", held, "--nice", 5)
    assert divvy.json("show", f"{held}_2")["nice"] == 5
    assert divvy.json("cancel", held)["count"] == 3
    assert [job["id"] for job in divvy.json("queue")["jobs"]] == [other, between]


def test_a_held_sweep_stays_held_when_all_of_its_values_are_replaced(divvy, box):
    sweep = divvy.submit("--hold", *GRID, *RECORD)
    change(divvy, sweep, "lr=2")
    divvy.wait(divvy.submit("--", "true"))
    assert not written(box, "ran")
    divvy.run("release", sweep)
    divvy.run("wait", sweep)
    assert table(divvy, sweep) == ["2/1", "2/2"]


def test_no_added_task_runs_without_the_job_that_its_sweep_needs(divvy, box):
    data = divvy.submit("--hold", "--", "cp", "source", "data")
    sweep = divvy.submit("-d", f"afterok:{data}", "--param", "n=1", "--", "sh", "-c", "echo {n}$(cat data)")
    divvy.run("release", data)
    assert divvy.wait(sweep)["state"] == "cancelled"
    assert f"afterok:{data}" in refusal(divvy, "change", sweep, "--param", "n=1,2")
    (box.folder / "source").write_text("x")
    divvy.run("retry", data)
    change(divvy, sweep, "n=1,2")
    divvy.run("wait", "--sweep", sweep)
    assert table(divvy, sweep) == ["1x", "2x"]


def test_a_refused_change_leaves_the_sweep_as_it_was(box):
    box.machine.up("rtx4090")
    box.divvy.configure('accounts: {lab: {users: ["*"], limits: {pending: 4}}}\n')
    divvy = box.divvy.start()
    sweep = divvy.submit("--hold", *GRID, *RECORD)
    for words, why in (
        (["--param", "lr=1..3"], "waiting job"),
        (["--param", "depth=1"], "no such parameter"),
        (["--param", "lr=0.1..0.5"], "not a range"),
        (["--param", "lr=1..20000"], "limit of 20000"),
        (["--param", "lr=1", "--param", "+0", "--param", "lr=2"], "letters, digits"),
        (["--param", "lr=1", "--time", "1h"], "second command"),
        (["--param", "lr=1", "2"], "one sweep"),
    ):
        assert why in refusal(divvy, "change", sweep, *words)
    assert change(divvy, sweep, "lr=1,2") == "added: 1_[4-5] (2 tasks)\ndropped: 1_[2-3] (2 tasks)\n"
    divvy.run("cancel", sweep)
    assert "divvy change" in refusal(divvy, "retry", sweep, "--param", "lr=1..3")
    assert "with commas" in refusal(divvy, "submit", "--array", "0-1;1=1", "--", "true")
    assert "not submitted with --param" in refusal(divvy, "change", divvy.submit("--", "true"), "--param", "a=1")


@pytest.mark.root
def test_not_even_an_operator_changes_the_values_of_another_user(divvy):
    sweep = divvy.submit("--hold", "-o", "/dev/null", "--param", "n=1", "--", "echo", "{n}", user=61002, cwd="/")
    assert "only its owner" in refusal(divvy, "change", sweep, "--param", "n=2")


@pytest.mark.parametrize("point", ["COMMIT", "COMMITTED"])
def test_a_change_that_is_killed_happens_whole_or_not_at_all(box, point):
    if b"DIVVY_KILL" not in (harness.PROGRAMS / "divvyd").read_bytes():
        pytest.skip("this build has no kill points (meson: -Dkillpoints=true)")
    kills = box.folder / "kills"
    kills.mkdir()
    box.machine.up("rtx4090")
    divvy = box.divvy.start(env={"DIVVY_KILL": str(kills)})
    sweep = divvy.submit("--hold", *GRID, *REPORT, *RECORD)
    (kills / point).write_bytes(b"x")
    refusal(divvy, "change", sweep, "--param", "lr=1,2")
    assert divvy.daemon.wait(harness.PATIENCE) == -signal.SIGKILL
    divvy.start()
    waiting = [job["params"]["lr"] for job in divvy.ask("GET", "/v1/jobs")[1]["jobs"]]
    assert waiting in (["1", "1", "50", "50"], ["1", "1", "2", "2"])
    change(divvy, sweep, "lr=1,2")
    divvy.run("release", sweep)
    assert when_idle(divvy, box, "ends") == ["0/4"]
    assert sorted(written(box, "ran")) == ["1/1", "1/2", "2/1", "2/2"]


@pytest.mark.parametrize("whole", [["1"], ["--sweep", "1"], ["--mine"]])
def test_failed_repeats_the_tasks_that_were_cancelled_with_the_sweep_but_not_singly(divvy, box, whole):
    sweep = divvy.submit("--hold", "--param", "n=1..4", *GATED)
    divvy.run("release", "1_0")
    until(lambda: written(box, "ran"), "the first task runs")
    divvy.run("cancel", "1_0", sweep + 1)
    divvy.wait(sweep)
    assert "--failed" not in harness.on_terminal([divvy.client, "show", "1"], divvy.env)
    divvy.run("cancel", *whole)
    assert "--failed" in harness.on_terminal([divvy.client, "show", "1"], divvy.env)
    for n in range(1, 5):
        (box.folder / f"go{n}").touch()
    divvy.run("wait", divvy.submit("--again", sweep, "--sweep", "--failed"))
    assert sorted(written(box, "ran")) == ["1", "3", "4"]
    divvy.run("retry", "--wait", "1_1")
    assert written(box, "ran")[-1] == "2"


def test_failed_leaves_out_a_line_of_a_batch_file_that_was_cancelled(divvy, box):
    (box.folder / "jobs.txt").write_text("echo one\necho two\n")
    divvy.run("submit", "--hold", "--batch", "jobs.txt")
    divvy.run("cancel", 1)
    divvy.run("cancel", "--sweep", 1)
    divvy.run("retry", "--sweep", 1)
    assert [bool(divvy.show(job).get("rerun")) for job in (1, 2)] == [False, True]


def test_a_value_that_joins_a_sweep_and_its_copy_has_a_log_in_each(divvy, box):
    sweep = divvy.submit("--param", "n=1", "-o", "{n}.log", "--", "sh", "-c", "echo {n} of $DIVVY_ARRAY_JOB_ID")
    divvy.run("wait", sweep)
    copy = divvy.submit("--again", sweep)
    for which, values in (copy, "1"), (sweep, "1,2,3"), (copy, "1,3,4"), (sweep, "1..4"):
        change(divvy, which, f"n={values}")
        divvy.run("wait", which)
    for which, values in (sweep, [1, 2, 3, 4]), (copy, [1, 3, 4]):
        logs = [divvy.run("logs", f"{which}_{i}").stdout for i in range(len(values))]
        assert logs == [f"{n} of {which}\n" for n in values]


@pytest.mark.parametrize("name", [(), ("-o", "{n}.log")])
def test_a_task_that_starts_after_its_copy_keeps_the_log_of_that(divvy, box, name):
    sweep = divvy.submit("--hold", "--param", "n=1,2", *name, "--", "sh", "-c", "echo {n} of $DIVVY_ARRAY_JOB_ID")
    copy = divvy.submit("--again", sweep)
    divvy.run("wait", copy)
    divvy.run("release", sweep)
    divvy.run("wait", sweep)
    for which in copy, sweep:
        assert [divvy.run("logs", f"{which}_{i}").stdout for i in range(2)] == [f"{n} of {which}\n" for n in (1, 2)]


@pytest.mark.parametrize("stop, go_on", [("pause", "resume"), ("hold", "release")])
def test_tasks_that_join_a_stopped_sweep_wait_although_no_other_does(divvy, box, stop, go_on):
    sweep = divvy.submit("--param", "n=1", *GATED)
    until(lambda: written(box, "ran"), "the task runs")
    divvy.wait_for_starts()
    divvy.run(stop, f"{sweep}_0")
    change(divvy, sweep, "n=1,2")
    divvy.wait(divvy.submit("--", "true"))
    assert divvy.json("show", "1_1")["state"] == "pending"
    for n in 1, 2:
        (box.folder / f"go{n}").touch()
    divvy.run(go_on, sweep)
    divvy.run("wait", sweep)
    assert written(box, "ran") == ["1", "2"]


def test_logs_follows_the_tasks_that_join(divvy, box):
    sweep = divvy.submit("--param", "n=1", "--", "sh", "-c", "echo task{n}; until [ -e go ]; do sleep 0.05; done")
    command = [divvy.client, "logs", "-f", "--sweep", str(sweep)]
    with subprocess.Popen(command, env=divvy.env, stdout=subprocess.PIPE, text=True) as follower:
        try:
            assert follower.stdout.readline() == "1_0: task1\n"
            change(divvy, sweep, "n=1,2")
        finally:
            (box.folder / "go").touch()
        assert follower.stdout.read() == "1_1: task2\n"


def test_a_repeated_value_gives_as_many_tasks_as_in_a_submission(divvy):
    submitted = divvy.submit("--param", "n=1,3,3", "--", "echo", "{n}")
    changed = divvy.submit("--param", "n=1", "--", "echo", "{n}")
    change(divvy, changed, "n=1,3,3")
    divvy.run("wait", submitted, changed)
    assert table(divvy, changed) == table(divvy, submitted) == ["1", "3", "3"]


def test_a_corresponding_task_leaves_its_sweep_with_the_dropped_one(divvy, box):
    training = divvy.submit("--hold", "--param", "n=1..3", "--", "true")
    evaluation = divvy.submit("-d", f"aftercorr:{training}", "--param", "n=1..3", *REPORT, "--", "echo", "{n}")
    only_second = divvy.submit("-d", f"aftercorr:{training}", "--array", "1", "--", "true")
    plot = divvy.submit("-d", f"afterok:{evaluation}", "--", "true")
    change(divvy, training, "n=1,3")
    assert divvy.wait(only_second)["state"] == "cancelled"
    assert divvy.run("wait", "--sweep", only_second, check=False).returncode == 130
    divvy.run("release", training)
    divvy.run("wait", evaluation, plot)
    assert table(divvy, evaluation) == ["1", "3"]
    assert when_idle(divvy, box, "ends") == ["0/2"]
    assert "who dropped its value" in divvy.run("show", f"{evaluation}_1").stdout
