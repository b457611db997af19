"""The results of a sweep: its table, its state for programs, its errors and its output."""
import csv
import io
import json
import os
import re
import subprocess

import pytest

import harness
from harness import PROGRAMS
from queries import look

TRAIN = """
printf '10%%\\r100%%\\n'
case $1 in
    bad*) echo "ValueError: no layer $DIVVY_ARRAY_INDEX" >&2; echo cleaning up; test -e fixed;;
    *) printf '\\033[32maccuracy %s\\033[0m\\n\\n' "$1";;
esac
"""


def on_terminal(divvy, *words, **options):
    return harness.on_terminal([divvy.client, *words], divvy.env, **{"columns": 100, **options})


def ended(divvy, *words):
    job = divvy.submit(*words)
    divvy.run("wait", job, check=False)
    return job


def train(divvy, box, values):
    (box.folder / "train.sh").write_text(TRAIN)
    return ended(divvy, "--param", f"lr={values}", "--", "sh", "train.sh", "{lr}")


def rows(table):
    """The cells of each task's row, without its duration."""
    found = [re.split(r"\s{2,}", line) for line in table.splitlines() if re.match(r"\d+(_\d+)?  ", line)]
    return [row[:-3] + row[-2:] for row in found]


def read_csv(divvy, *words):
    return list(csv.DictReader(io.StringIO(divvy.run("show", "--csv", *words).stdout)))


def test_a_terminal_shows_each_task_of_the_latest_sweep_with_its_result(divvy, box):
    train(divvy, box, "0.10,bad,bad2")
    table = on_terminal(divvy, "show")
    assert "#1_[0-2] train.sh  2 failed, 1 completed\nTASK  lr  " in table
    assert rows(table) == [["1_0", "0.10", "completed", "-", "accuracy 0.10"],
                           ["1_1", "bad", "failed", "-", "ValueError: no layer 1"],
                           ["1_2", "bad2", "failed", "-", "ValueError: no layer 2"]]
    assert table.endswith("\n\n#1_[1-2] (2 tasks): each failed with exit status 1\n"
                          "  ValueError: no layer 1 (the numbers vary)\n"
                          "To rerun what did not complete: divvy submit --again 1 --sweep --failed\n")
    assert on_terminal(divvy, "show", "1_0").startswith("#1_0 train.sh  completed")


def test_the_latest_submission_can_be_a_batch_file(divvy, box):
    (box.folder / "jobs.txt").write_text("echo one\n--param n=2,3 -- echo {n}\n--hold -- echo four\n")
    divvy.run("submit", "--batch", "jobs.txt")
    divvy.run("wait", 1, 2)
    shown = rows(on_terminal(divvy, "show"))
    assert [row[:3] for row in shown] == [["1", "echo one", "completed"], ["2_0", "echo n=2", "completed"],
                                          ["2_1", "echo n=3", "completed"], ["4", "echo four", "held"]]
    assert "held" in shown[3][-1]
    assert [(row["param_n"], row["last_line"]) for row in read_csv(divvy, 1)] == [("", "one"), ("2", "2"), ("3", "3"), ("", "")]
    assert divvy.show(1)["sweep"]["state"] == "pending"


def test_the_lines_of_a_named_batch_file_differ_by_their_arguments(divvy, box):
    (box.folder / "jobs.txt").write_text("echo one\ntest -e 'not there'\n--param n=2 -- echo {n}\n")
    divvy.run("submit", "--name", "trial", "--batch", "jobs.txt")
    for _ in "first run", "rerun":
        divvy.run("wait", "--sweep", 1, check=False)
        shown = divvy.run("show", "--sweep", 1).stdout
        assert re.findall(r"  (trial.*?)  ", shown) == ["trial one", "trial -e 'not there'", "trial n=2"]
        divvy.run("submit", "--again", 1, "--sweep", "--failed")


def test_programs_get_the_state_of_the_whole_sweep(divvy):
    job = ended(divvy, "--param", "code=0,1,2,3", "--", "sh", "-c", "exit $0", "{code}")
    documents = json.loads("[" + divvy.run("wait", "--json", job, check=False).stdout.replace("}\n{", "},{") + "]")
    assert ["sweep" in document for document in documents] == [False, False, False, True]
    for answer in divvy.show(job), divvy.json("why", job), documents[-1]:
        sweep = answer["sweep"]
        assert (sweep["id"], sweep["state"]) == (job, "failed")
        assert {state: n for state, n in sweep["counts"].items() if n} == {"completed": 1, "failed": 3}
    assert divvy.show(job)["state"] == "completed", "the released key describes the first task"
    assert "sweep" not in divvy.json("show", f"{job}_0")
    why = divvy.run("why", job)
    assert "3 failed, 1 completed" in why.stdout and f"#{job}_1 failed with exit status 1" in why.stdout


def test_a_sweep_has_not_ended_until_its_last_task_has(divvy):
    job = divvy.submit("--hold", "--array", "0-2", "--", "sh", "-c", "sleep $((DIVVY_ARRAY_INDEX * 600))")
    divvy.run("release", f"{job}_0")
    divvy.wait_state(job, "completed")
    assert divvy.show(job)["sweep"]["state"] == "pending"
    divvy.run("release", f"{job}_1")
    divvy.wait_state(job + 1, "running")
    assert divvy.show(job)["sweep"]["state"] == "running"
    divvy.run("cancel", job)
    divvy.run("wait", job, check=False)
    assert divvy.show(job)["sweep"]["state"] == "cancelled"


def test_each_task_counts_with_its_latest_run(divvy, box):
    job = train(divvy, box, "bad,0.1,bad2")
    ended(divvy, "--again", job, "--failed")
    assert [row[:5] for row in rows(on_terminal(divvy, "show", job))] == [
        ["1_0", "4_0", "2", "bad", "failed"], ["1_1", "-", "1", "0.1", "completed"], ["1_2", "4_2", "2", "bad2", "failed"]]
    (box.folder / "fixed").touch()
    last = divvy.submit("--again", job, "--failed", "--begin", "now+2h")
    assert divvy.show(job)["sweep"]["state"] == "pending"
    assert divvy.run("submit", "--again", job, "--failed", check=False).returncode != 0, "no duplicates"
    divvy.run("change", last, "--begin", "now")
    assert on_terminal(divvy, "logs", "-f", job).endswith("divvy: #1_[0-2] train.sh  3 completed\n")
    assert divvy.show(job)["sweep"]["state"] == "completed"
    results = divvy.json("show", "--sweep", job)
    assert (results["jobs"]["completed"], results["errors"]) == ([1, 2, 3], [])
    assert [(row["task"], row["rerun"], row["state"]) for row in read_csv(divvy, job)] == [
        ("1_0", f"{last}_0", "completed"), ("1_1", "", "completed"), ("1_2", f"{last}_2", "completed")]
    assert divvy.run("show", job).stdout.startswith("#1_[0-2] train.sh  3 completed\n")
    assert f"its latest run is job {last}" in divvy.run("logs", "1_0").stderr
    assert "2 of the unsuccessful jobs had been resubmitted" in divvy.run("wait", job, check=False).stderr


def test_the_reruns_of_a_batch_file_count_too(divvy, box):
    (box.folder / "jobs.txt").write_text("true\ntest -e fixed\n")
    divvy.run("submit", "--batch", "jobs.txt")
    divvy.run("wait", "--sweep", 1, check=False)
    assert divvy.show(1)["sweep"]["state"] == "failed"
    (box.folder / "fixed").touch()
    divvy.run("submit", "--again", 1, "--sweep", "--failed", "--wait")
    assert divvy.show(1)["sweep"]["state"] == "completed"
    assert [row["rerun"] for row in read_csv(divvy, 1)] == ["", "3"]


def test_values_stay_text_in_json_and_csv(divvy, box):
    job = train(divvy, box, r'0.10,-1e-3,=1+1,a\,"b",bad')
    results = divvy.json("show", "--sweep", job)
    assert [task["params"]["lr"] for task in results["tasks"]] == ["0.10", "-1e-3", "=1+1", 'a,"b"', "bad"]
    assert results["errors"] == [{"reason": "failed with exit status 1", "log_error": "ValueError: no layer 4", "jobs": [job + 4]}]
    table = read_csv(divvy, job)
    assert [row["param_lr"] for row in table] == ["0.10", "-1e-3", "'=1+1", 'a,"b"', "bad"]
    assert [table[4][key] for key in ("task", "state", "exit_status", "last_line")] == [f"{job}_4", "failed", "1", "cleaning up"]
    assert float(table[0]["seconds"]) == pytest.approx(results["tasks"][0]["duration_us"] / 1e6, abs=0.002)
    assert [row["task"] for row in read_csv(divvy, f"{job}_[1-2]")] == [f"{job}_1", f"{job}_2"]
    assert divvy.run("show", "--csv", "--json", job, check=False).returncode == 2


@pytest.mark.slow
def test_the_table_has_the_peak_of_gpu_memory(divvy, box):
    job = divvy.submit("--gpus", "1", "--array", "0", "--", PROGRAMS / "divvy-probe", "--mem", "2G", "--seconds", "600")
    divvy.wait_state(job, "running")
    harness.until(lambda: any(p["memory_bytes"] > 1 << 30 for gpu in box.machine.status()["cards"] for p in gpu["processes"]),
                  "it has its memory")
    look(divvy)
    divvy.run("cancel", job)
    divvy.run("wait", job, check=False)
    assert re.search(r"\n1_0 +cancelled +\w+ +2\.\d GiB ", on_terminal(divvy, "show", columns=200))


@pytest.mark.slow
def test_the_last_line_is_what_a_terminal_would_show(divvy, box):
    long = "acc=0.9 " + "x" * 5000
    lines = {b"\033]8;;http://host\033\\run\033]8;;\033\\ 0.9\033(B\033[m\n": "run 0.9",
             b"\033]0;title\a\03370.9\0338\r\n": "0.9",
             "loss 0.5 准\b\b\b\b\b0.1\b\b\b\n".encode(): "loss 0.1",
             b"acc 0.9" + b"\n" * 5000: "acc 0.9",
             long.encode(): long[:50],
             long.encode() * 10: "..." + "x" * 47}
    for index, data in enumerate(lines):
        (box.folder / f"log{index}").write_bytes(data)
    job = ended(divvy, "--param", f"n=0..{len(lines) - 1}", "--", "cat", "log{n}")
    assert [row["last_line"][:50] for row in read_csv(divvy, job)] == list(lines.values())


def test_a_log_that_is_not_a_tasks_own_gives_no_line(divvy, box):
    job = ended(divvy, "--array", "0-3", "--", "echo", "result")
    logs = [box.folder / f"divvy-{job}_{index}.out" for index in range(4)]
    logs[0].unlink()
    logs[1].unlink()
    os.mkfifo(logs[1])
    logs[2].write_bytes(b"\xff\x07\0 \n")
    assert [task["last_line"] for task in divvy.json("show", "--sweep", job)["tasks"]] == ["result"] * 4
    common = ended(divvy, "--array", "0-1", "--append", "-o", "all.log", "--", "echo", "result")
    assert [row["last_line"] for row in read_csv(divvy, common)] == ["", ""]
    assert on_terminal(divvy, "logs", "-f", common).count("result") == 2


@pytest.mark.root
def test_other_users_see_neither_values_nor_output(divvy, box):
    job = train(divvy, box, "secret,bad")
    for form in ("--csv",), ("--sweep", "--json"):
        seen = divvy.run("show", *form, job, user=2, cwd="/").stdout
        assert "failed" in seen and "secret" not in seen and "ValueError" not in seen


@pytest.mark.slow
def test_the_table_of_a_large_sweep_is_short(divvy):
    job = divvy.submit("--hold", "--param", "n=1..10000", "--", "echo", "result {n}")
    divvy.run("cancel", f"{job}_[0-1999]")
    divvy.run("release", f"{job}_9000")
    divvy.wait(job + 9000)
    table = on_terminal(divvy, "show", columns=80)
    assert len(table.splitlines()) < 24
    assert "2000 cancelled, 1 completed, 7999 held" in table and "result 9001" in table
    assert f"For the other 9989 tasks: divvy show --csv {job}" in table


@pytest.mark.slow
def test_wait_gives_each_error_once(divvy):
    script = '[ $0 = 15 ] && echo "KeyError: late" || echo "NameError: trian"; exit 3'
    words = "--param", "n=1..16", "--", "sh", "-c", script, "{n}"
    for done in divvy.run("wait", divvy.submit(*words), check=False), divvy.run("submit", "--wait", *words, check=False):
        assert done.returncode == 3
        assert re.findall("its log says: (.*)", done.stderr) == ["NameError: trian", "KeyError: late"]
        assert done.stderr.count("failed with exit status 3") == 11 and "5 more ended without completing, 16 in all" in done.stderr


@pytest.mark.slow
def test_a_terminal_follows_every_task_across_a_restart(divvy):
    job = divvy.submit("--hold", "--array", "0-1", "--name", "t", "--", "sh", "-c",
                       r"printf '1%%\r\033[Aline %s\nrest' $DIVVY_ARRAY_INDEX; exit $DIVVY_ARRAY_INDEX")
    divvy.run("release", f"{job}_0")
    divvy.wait(job)
    released = []

    def release_the_second(drawn):
        if "rest" in drawn and not released:
            divvy.kill()
            divvy.start()
            released.append(divvy.run("release", f"{job}_1"))
        return False
    assert on_terminal(divvy, "logs", "-f", job, enough=release_the_second).splitlines() == [
        "1_0: line 0", "1_0: rest", "1_1: line 1", "1_1: rest", "divvy: #1_1 failed with exit status 1",
        "divvy: #1_[0-1] t  1 failed, 1 completed"]
    assert divvy.run("logs", "-f", job).stdout.endswith("line 0\nrest"), "a script gets the first task, as released"


def test_logs_prints_every_task_that_is_named(divvy):
    job = ended(divvy, "--array", "0-2", "--", "sh", "-c", "echo first; echo task $DIVVY_ARRAY_INDEX")
    assert divvy.run("logs", "-n", 1, f"{job}_[1-2]").stdout == "==> #1_1 <==\ntask 1\n\n==> #1_2 <==\ntask 2\n"
    assert divvy.run("logs", "-f", "-n", 1, f"{job}_[0,2]").stdout == "1_0: task 0\n1_2: task 2\n"


def test_the_last_lines_omit_what_a_progress_bar_has_overwritten(divvy, box):
    job = ended(divvy, "--", "true")
    bar = b"".join(b"\r%d/50000" % i for i in range(50001))
    (box.folder / f"divvy-{job}.out").write_bytes(b"old\nDOS\r\n" + bar + b"\n" + b"x" * 200000 + b"\nloss 1" + bar + b"\r")
    shown = subprocess.run([divvy.client, "logs", "-n", "4", str(job)], env=divvy.env, capture_output=True, check=True).stdout
    assert shown == b"DOS\r\n50000/50000\n" + b"x" * 200000 + b"\n50000/50000\r"
