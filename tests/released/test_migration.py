"""The upgrade of a released database: it is all or nothing, and says what it does. It uses the queue of frozen.py."""

import contextlib
import datetime
import itertools
import json
import pathlib
import shutil
import signal
import socket
import sqlite3

import pytest

import frozen
import harness
import host
import personal
import project
import sleeping
from kill_world import points

STORED = pathlib.Path(__file__).resolve().parent / "59fe8d46/frozen"
STORED_FORMAT = 4
BACKUP_MARK = "'daily_backup'"  # the one row that a copy adds


@pytest.fixture
def lib(box):
    """The state directory of the release's queue, which no divvyd has opened yet."""
    box.machine.up(*personal.GPUS)
    project.restore(STORED, box.divvy.root, box.folder)
    return box.divvy.root / personal.LIB


def content(database, folder):
    """Its format and all its rows. It reads a copy, so that divvyd finds the files as they were left."""
    copy = folder / "read"
    shutil.rmtree(copy, ignore_errors=True)
    copy.mkdir()
    for file in database.parent.glob(f"{database.name}*"):
        shutil.copy(file, copy)
    with contextlib.closing(sqlite3.connect(copy / database.name)) as db:
        assert db.execute("PRAGMA integrity_check").fetchone() == ("ok",)
        rows = sorted(row for row in db.iterdump() if BACKUP_MARK not in row)
        return db.execute("PRAGMA user_version").fetchone()[0], rows


def exit_status(divvy, **more):
    status = divvy.launch(**more).daemon.wait(harness.PATIENCE)
    divvy.daemon = None
    return status


def has_its_jobs(divvy):
    return project.states(divvy.json("queue", "--all")) == frozen.STATES


@pytest.mark.slow
def test_a_kill_at_any_point_leaves_a_whole_database(box, lib):
    kill = box.folder / "kill"
    kill.mkdir()
    old = content(lib / "divvy.db", box.folder)

    def is_unchanged_after_kill(point, passes):
        (kill / point).write_text("x" * passes)
        assert exit_status(box.divvy, env={"DIVVY_KILL": str(kill)}) == -signal.SIGKILL
        assert all(content(copy, box.folder) == old for copy in lib.glob("backup/divvy.db.*"))
        now = content(lib / "divvy.db", box.folder)
        assert now == old or now[0] > STORED_FORMAT
        return now == old

    written, copied, step, committed = (name for name in points() if name.startswith("MIGRATE_"))
    assert is_unchanged_after_kill(written, 1) and not list(lib.glob("backup/divvy.db.*"))
    assert is_unchanged_after_kill(copied, 1)
    (kill / committed).write_text("x")  # It ends the first run that passes all steps.
    steps = next(passes for passes in itertools.count(1) if not is_unchanged_after_kill(step, passes))
    assert steps > 10 and list(lib.glob("backup/divvy.db.*"))
    box.divvy.start()
    assert has_its_jobs(box.divvy)


@pytest.mark.parametrize(
    "reason, stays",
    [
        ("#7: a process of it could not be killed for 60 seconds", False),
        ("#7 is gone, and gpu0 has 1.1 GiB in use by no process; a GPU reset frees it", False),
        ("gpu0 is not as it was: cannot turn MIG off for gpu0", False),
        ("#7: the epilog ended with 4", True),
    ],
)
def test_a_quarantine_whose_cause_has_passed_ends(box, lib, reason, stays):
    with contextlib.closing(sqlite3.connect(lib / "divvy.db")) as db, db:
        db.execute("UPDATE cards SET quarantine = ? WHERE ordinal = 0", [reason])
    assert box.divvy.start().json("gpus")["cards"][0]["quarantine"] == (reason if stays else None)


@pytest.mark.root
@pytest.mark.parametrize("rejected", [True, False])
def test_an_update_that_a_rejected_replica_had_stopped_stays_stopped(box, rejected):
    box.machine.up(sleeping.GPUS)
    personal.restore(STORED.parents[1] / "59d71901a/sleeping", box.divvy.root, box.folder, "root", 0, 0)
    with contextlib.closing(sqlite3.connect(box.divvy.root / personal.LIB / "divvy.db")) as db, db:
        state = json.loads(db.execute("SELECT state FROM services").fetchone()[0])
        controller = state["controller"]
        old = {**controller["replicas"][0], "number": 1, "version": 1, "job": 0, "state": "backoff"}
        controller["replicas"] += [old, {**old, "version": 2, "successor": True, "rejected": rejected}]
        controller.update(sleep="awake", version=2, previous_version=1, last_version=2, trial=True)
        db.execute("UPDATE services SET state = ?", [json.dumps(state, separators=(",", ":"))])
    assert box.divvy.start().ask("GET", "/v1/services/chat")[1]["update_held"] == rejected


@pytest.mark.parametrize("command, state, attempts", [("sleep 600", "timeout", 1), ("false", "failed", 2)])
def test_a_stored_job_is_retried_only_after_a_failure(box, lib, command, state, attempts):
    with contextlib.closing(sqlite3.connect(lib / "divvy.db")) as db, db:
        db.execute("UPDATE jobs SET facts = json_set(iif(facts = '', '{}', facts), '$.retries', 1) WHERE id = 12")
        db.execute("UPDATE specs SET spec = json_set(spec, '$.retries', 1) WHERE job_id = 12")
    limit = "1s" if state == "timeout" else "1h"
    box.divvy.start().run("change", 12, "--begin", "now", "--time", limit, "--", *command.split())
    ended = box.divvy.wait(12)
    assert (ended["state"], ended["attempt"]) == (state, attempts)


def test_a_job_that_was_to_end_with_its_booking_still_has_no_time_of_its_own(box, lib):
    with contextlib.closing(sqlite3.connect(lib / "divvy.db")) as db, db:
        db.execute("UPDATE jobs SET facts = json_object('ends_with_booking', json('true')) WHERE id = 12")
    assert box.divvy.start().show(12)["state"] == "pending"
    box.divvy.stop()
    with contextlib.closing(sqlite3.connect(lib / "divvy.db")) as db:
        facts = json.loads(db.execute("SELECT facts FROM jobs WHERE id = 12").fetchone()[0])
    assert facts["default_limit"] and "ends_with_booking" not in facts


def test_a_job_that_was_requeued_has_run(box, lib):
    with contextlib.closing(sqlite3.connect(lib / "divvy.db")) as db, db:
        db.execute("CREATE TEMP TABLE run AS SELECT * FROM attempts WHERE started_wall_us > 0 LIMIT 1")
        for attempt, seconds in (1, 70), (2, 5):
            db.execute(
                "UPDATE run SET job_id = 12, attempt = ?, outcome = NULL, ended_wall_us = started_wall_us + ?",
                [attempt, seconds * 10**6],
            )
            db.execute("INSERT INTO attempts SELECT * FROM run")
        db.execute("UPDATE jobs SET attempt = 2 WHERE id = 12")
    jobs = box.divvy.start().json("queue", "--all")["jobs"]
    assert [(job["id"], job["past_run_us"]) for job in jobs if job.get("has_run")] == [(12, 75 * 10**6)]
    box.divvy.run("cancel", "--waiting")
    assert box.divvy.show(12)["state"] == "pending"


def test_its_copy_is_recognized_as_a_backup_on_a_new_disk(box, lib):
    last = max(job["id"] for job in box.divvy.start().json("queue", "--all")["jobs"])
    box.divvy.stop()
    (copy,) = lib.glob("backup/divvy.db.*")
    saved = copy.read_bytes()
    shutil.rmtree(lib)
    lib.mkdir()
    (lib / "divvy.db").write_bytes(saved)
    waiting = box.divvy.start().json("queue")["jobs"]
    assert waiting and all(job["hold"] for job in waiting)
    assert box.divvy.submit("--hold", "--", "true") > last + 1, "a later job may have had the next ID"


def test_it_reports_progress_and_keeps_systemd_waiting(box, lib):
    address = f"divvy-test-{box.folder.name}"
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(f"\0{address}")
        systemd.settimeout(harness.PATIENCE)
        box.divvy.launch(env={"NOTIFY_SOCKET": f"@{address}"})
        received = list(iter(lambda: systemd.recv(4096).decode(), "READY=1"))
    lines = [line for line in box.divvy.said().splitlines() if "upgrading the database" in line]
    (copy,) = lib.glob("backup/divvy.db.*")
    assert str(copy) in lines[0] and lines[-1].endswith("done")
    assert len(received) == len(lines)
    assert all(int(one.removeprefix("EXTEND_TIMEOUT_USEC=")) >= 600 * 10**6 for one in received)


@pytest.mark.root
@host.needs("mounts")
def test_it_waits_for_space_and_takes_none(box, lib):
    shutil.move(lib, box.folder / "lib")
    lib.mkdir()
    size = (box.folder / "lib/divvy.db").stat().st_size
    harness.run("mount", "-t", "tmpfs", "-o", f"size={size * 5 // 2},mode=700", "none", lib)
    try:
        shutil.copytree(box.folder / "lib", lib, dirs_exist_ok=True)
        old = content(lib / "divvy.db", box.folder)
        assert exit_status(box.divvy) == 1
        assert "of free space" in box.divvy.said()
        assert content(lib / "divvy.db", box.folder) == old and not list(lib.glob("backup/*"))
        harness.run("mount", "-o", "remount,size=64M", lib)
        box.divvy.start()
        assert has_its_jobs(box.divvy)
    finally:
        box.divvy.end()
        harness.run("umount", "--lazy", lib)


@pytest.mark.root
@host.needs("mounts")
def test_it_needs_no_space_for_temporary_files_on_another_disk(box, lib):
    with contextlib.closing(sqlite3.connect(lib / "divvy.db")) as db, db:
        # SQLite keeps the pages that one statement changes in a file once they exceed 64 KiB.
        db.execute("UPDATE jobs SET facts = json_set(iif(facts = '', '{}', facts), '$.copy_of', 0) || ?", [" " * 50000])
    full = box.folder / "full"
    full.mkdir()
    harness.run("mount", "-t", "tmpfs", "-o", "size=4k", "none", full)
    try:
        box.divvy.start(env={"SQLITE_TMPDIR": str(full)})
        assert has_its_jobs(box.divvy)
    finally:
        box.divvy.end()
        harness.run("umount", "--lazy", full)


@pytest.mark.parametrize(
    "table, column, key", [("specs", "spec", "job_id"), ("jobs", "request", "id"), ("jobs", "facts", "id")]
)
def test_an_unknown_field_is_not_damage(box, lib, table, column, key):
    with contextlib.closing(sqlite3.connect(lib / "divvy.db")) as db, db:
        db.execute(
            f"UPDATE {table} SET {column} = json_set(iif({column} = '', '{{}}', {column}), '$.teleport', 1) WHERE {key} = 11"
        )
    box.divvy.start()
    for words in ["show", 11], ["backup", "create", box.folder / "copy.db"]:
        said = " ".join(box.divvy.run(*words, check=False).stderr.split())
        assert "job 11 was written by a newer release" in said and "teleport" in said
        assert "damage" not in said.replace(str(box.folder), "")


def test_the_history_gains_the_commands_and_directories_of_the_kept_jobs(box, lib):
    with contextlib.closing(sqlite3.connect(lib / "divvy.db")) as db, db:
        (job,) = db.execute("SELECT min(job_id) FROM history").fetchone()
        db.execute("UPDATE history SET parts = 0")
        db.execute(
            "UPDATE history SET parts = 1, held = 48 * 3.6e9, started_wall_us = ended_wall_us - 48 * 3600000000"
            " WHERE seq = (SELECT min(seq) FROM history WHERE job_id = ?)",
            [job],
        )
    box.divvy.configure("retention: 3650d\nusage_retention: 3650d\n")
    box.divvy.start()
    kept = box.divvy.show(job)
    row = box.divvy.ask("GET", f"/v1/history?job_id={job}")[1]["jobs"][0]
    assert (row["argv"], row["cwd"], row["freeze"]) == (kept["argv"], kept["cwd"], kept["freeze"])
    end = datetime.date.fromtimestamp(row["end_wall_us"] / 1e6)
    period = "--from", end - datetime.timedelta(days=2), "--to", end
    (line,) = box.divvy.json("usage", "--by", "directory", "--daily", *period)["lines"]
    assert (line["key"], line["parts"], line["held_card_hours"]) == (kept["cwd"], 1, pytest.approx(48))
    assert line["daily"]["held_gpu_hours"][1] == pytest.approx(24, abs=1)
