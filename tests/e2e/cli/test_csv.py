"""Names in CSV output reach a spreadsheet as text, not as formulas."""
import csv

import harness


def column(done, name):
    return [row[name] for row in csv.DictReader(done.stdout.splitlines())]


def test_history_escapes_a_job_name_and_json_keeps_it(divvy):
    assert divvy.wait(divvy.submit("--name", "=1+1", "--", "true"))["name"] == "=1+1"
    assert harness.until(lambda: column(divvy.run("history", "--csv"), "name"), "it is in the history") == ["'=1+1"]


def test_replay_reads_and_writes_escaped_accounts(box):
    (box.folder / "trace.csv").write_text(
        "account,gpus,submitted,run\n@lab,1,2026-10-01T08:00:00,60\n'@lab,1,2026-10-01T08:00:00,60\n")
    done = box.divvy.run("replay", "--node", "a100-80gb", "--csv", "--accounts", "trace.csv")
    assert (column(done, "account"), column(done, "jobs")) == (["'@lab"], ["2"])
