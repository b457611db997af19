"""Records that SQLite accepts but divvyd cannot read."""
import contextlib
import re
import shutil
import sqlite3

import pytest

import harness

# Values that are not JSON, have the wrong shape, or are out of range.
META = {
    "bookings": ['{"last_id":1,"bookings":{{', "[]", '{"last_id":-1,"bookings":[]}'],
    "vgpus": ["", "[]", '{"saved":[],"next":{}}', '{"saved":{"GPU-1":{}},"next":{}}'],
    "benchmarks": ["{}", '[{"id":0,"gpu_uuid":"GPU-1"}]'],
    "maintenance": ['{"phase":"resting"}'],
    "maintenance windows": ['{"last_id":1,"windows":[7]}'],
    "interrupted_steps": ["{}"],
    "layout_order": ["{}"],
    "layout_reboots": ['{"cards":{},"steps":[]}'],
    "mode_services": ["{}", "[7]"],
    "offers": ["{}"],
    "tried": ["[7]"],
    "health": ["[]"],
}
FATAL = [f"INSERT OR REPLACE INTO meta VALUES ('{key}', '{value}')" for key, values in META.items() for value in values] + [
    "UPDATE meta SET value = replace(value, '\"last_id\":1', '\"last_id\":0') WHERE key = 'bookings'",
    "INSERT OR REPLACE INTO meta SELECT 'card_file:' || uuid, 'queue' FROM cards",
    "UPDATE services SET spec = ''",
    "UPDATE services SET state = '[]'",
    "UPDATE services SET name = 'other'",
    "UPDATE jobs SET request = '{' WHERE ended_wall_us IS NULL",
    "UPDATE jobs SET id = -5 WHERE ended_wall_us IS NULL",
    "UPDATE waits SET depend = 'x{'",
    "UPDATE cards SET pool = 'lake'",
    "INSERT INTO leases (lease) VALUES ('[]')",
]
SKIPPED = ["UPDATE cards SET layout = '{' WHERE ordinal = 0",
           "INSERT OR REPLACE INTO meta VALUES ('strangers', '[]')", "INSERT OR REPLACE INTO meta VALUES ('user 7', 'x')"]
READ_LATER = ["UPDATE specs SET spec = '[]'", "UPDATE history SET place = '{'", "UPDATE attempts SET exit = '7'",
              "DELETE FROM environments"]


class Database:
    """That of a stopped divvyd, with one good backup."""

    def __init__(self, divvy):
        self.divvy, self.state = divvy, divvy.root / "var/lib/divvy"
        self.path, self.backup = self.state / "divvy.db", self.state / "backup/daily.1.db"
        divvy.stop()
        assert self.back_up().returncode == 0

    def back_up(self):
        return harness.run(harness.PROGRAMS / "divvyd", "--child", f"backup:{self.state}", check=False)

    def damage(self, sql):
        for path in self.state.glob("divvy.db*"):
            path.unlink()
        shutil.copy(self.backup, self.path)
        with contextlib.closing(sqlite3.connect(self.path)) as db, db:
            db.execute("DELETE FROM meta WHERE key = 'daily_backup'")
            assert db.execute(sql).rowcount > 0, sql

    def advises(self, done):
        said = done.stdout + done.stderr
        return done.returncode != 0 and f"{self.path} is damaged" in said and str(self.backup) in said


@pytest.mark.slow
def test_an_unreadable_record_is_reported_and_never_backed_up(divvy, services):
    ended = divvy.submit("--output", "/dev/null", "--", "true")
    divvy.wait(ended)
    divvy.submit("--hold", "--dependency", f"afterok:{ended}", "--", "true")
    divvy.run("book", "--gpus", "1", "--from", "now+5h", "--time", "1h")
    chat = services.apply(replicas=0)
    db = Database(divvy)
    for sql in FATAL + SKIPPED + READ_LATER:
        db.damage(sql)
        assert db.advises(db.back_up()), sql
        if sql in FATAL:
            assert db.advises(harness.run(harness.PROGRAMS / "divvyd", env=divvy.env, check=False)), sql
    assert [path.name for path in db.backup.parent.glob("*.db")] == ["daily.1.db"]

    db.damage(READ_LATER[1])
    with contextlib.closing(sqlite3.connect(db.path)) as live, live:
        for sql in SKIPPED:
            live.execute(sql)
    divvy.start()
    assert chat.view()["name"] == "chat"
    assert divvy.said().count("skipping a damaged record") == len(SKIPPED)
    assert db.advises(divvy.run("history", check=False))


@pytest.mark.slow
def test_a_field_of_a_newer_release_is_reported_and_kept(divvy, services):
    job = divvy.submit("--hold", "--nice", "3", "--", "true")
    services.apply(replicas=0)
    db = Database(divvy)
    for record, table, column, value in [
        (f"job {job}", "jobs", "facts", "json_set(facts, '$.teleport', 1)"),
        ("service chat", "services", "spec", "json_set(spec, '$.teleport', 1)"),
        ("service chat", "services", "spec", "json_set(spec, '$.job.teleport', 1)"),
        ("service chat", "services", "previous_spec", "json_set(spec, '$.teleport', 1)"),
        ("service chat", "services", "state", "json_set(state, '$.teleport', 1)"),
    ]:
        db.damage(f"UPDATE {table} SET {column} = {value}")
        done = harness.run(harness.PROGRAMS / "divvyd", env=divvy.env, check=False)
        said = (done.stdout + done.stderr).replace(str(divvy.root), "")
        assert done.returncode != 0 and f"{record} was written by a newer release" in said, value
        assert "teleport" in said and "damage" not in said
        with contextlib.closing(sqlite3.connect(db.path)) as kept:
            assert "teleport" in kept.execute(f"SELECT {column} FROM {table}").fetchone()[0]


def test_the_backup_of_a_missing_database_is_named_and_outlives_the_rotation(divvy):
    job = divvy.submit("--hold", "--", "true")
    db = Database(divvy)
    for path in db.state.glob("divvy.db*"):
        path.unlink()
    command = re.search(r"the database was missing.*: divvy (.*)", divvy.start().said())[1]
    assert [command for warning in divvy.json("status")["warnings"] if command in str(warning)]
    divvy.stop()
    for _ in range(3):
        assert db.back_up().returncode == 0
    divvy.run(*command.split(), "--yes")
    assert divvy.start().show(job)["state"] == "pending"
