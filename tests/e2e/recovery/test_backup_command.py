"""`divvy backup`: its files, its refusals, and a kill at each step. test_backup.py has the recovery."""
import contextlib
import gzip
import json
import os
import pathlib
import re
import shlex
import shutil
import sqlite3

import pytest

import harness
from harness import until
from host import require
from kill_world import points
from terminal import Terminal

HELD = ["--hold", "--output", "/dev/null", "--", "true"]


def state_of(divvy):
    return divvy.root / "var/lib/divvy"


def create(divvy, *words):
    return pathlib.Path(divvy.run("backup", "create", *words).stdout.strip())


def refusal(divvy, *words, status=1, **more):
    done = divvy.run("backup", *words, check=False, **more)
    assert done.returncode == status, done.stdout + done.stderr
    return " ".join(done.stderr.split())


def sql(path, statement):
    with contextlib.closing(sqlite3.connect(path, isolation_level=None)) as db:
        return db.execute(statement).fetchall()


def contents(directory):
    return {path: path.read_bytes() for path in directory.rglob("*") if path.is_file()}


def copy_with_log(database, to):
    for suffix in "", "-wal":
        pathlib.Path(f"{to}{suffix}").unlink(missing_ok=True)
        with contextlib.suppress(FileNotFoundError):
            shutil.copy(f"{database}{suffix}", f"{to}{suffix}")
    return to


def jobs_in(database, scratch):
    """Reads a copy, because opening a database changes its log."""
    copy = copy_with_log(database, scratch / "inspected.db")
    assert sql(copy, "PRAGMA integrity_check") == [("ok",)]
    return [job for job, in sql(copy, "SELECT id FROM jobs ORDER BY id")]


def changes(plan):
    return sorted((change["kind"], change["id"], change["change"]) for change in plan["changes"])


@pytest.mark.smoke
def test_a_running_divvyd_continues_with_the_restored_database(box, divvy):
    divvy.run("pool", "all", "queue")
    cancelled, changed = divvy.submit(*HELD), divvy.submit(*HELD)
    copy = create(divvy)
    divvy.run("cancel", cancelled)
    divvy.run("change", changed, "--time", "7m")
    running = divvy.submit("--output", "/dev/null", "--", "sleep", "600")
    divvy.wait_state(running, "running")
    newer = divvy.submit("--name", "sweep", *HELD)
    divvy.run("lease", "gpu1")
    divvy.run("book", "--gpus", "1", "--from", "now+2h", "--time", "1h")

    assert "confirm with --yes" in refusal(divvy, "restore")
    plan = json.loads(divvy.run("backup", "restore", "--json", check=False).stdout)
    assert (plan["backup"]["file"], plan["restored"], plan["running_jobs"]) == (str(copy), False, 1)
    assert changes(plan) == [("booking", "1", "removed"), ("job", str(cancelled), "kept"),
                             ("job", str(changed), "reverted"), ("job", str(newer), "removed"),
                             ("lease", "1", "kept")]

    terminal = Terminal(divvy, "backup", "restore")
    terminal.until(rf"(?s)job +{newer} +sweep.*1 running job continues.*\[y/N\]")
    assert "another restore is in progress" in refusal(divvy, "restore", "--yes")
    late = divvy.submit("--name", "late", *HELD)
    terminal.type("y\n")
    assert terminal.end() == 0 and "To undo this" in terminal.seen and "divvyd is running on it" in terminal.seen
    assert re.search(rf"(?s)after the preview:.*job +{late} +late", terminal.seen)
    assert divvy.daemon.poll() is None
    assert [divvy.known_state(job) for job in (cancelled, running, newer)] == ["cancelled", "running", None]
    assert divvy.submit(*HELD) == late + 1

    replaced, manual = divvy.json("backup")["backups"]
    assert (replaced["kind"], manual["kind"], manual["file"]) == ("replaced", "manual", str(copy))
    divvy.stop()
    undone = divvy.json("backup", "restore", "--yes", replaced["file"])
    assert ("booking", "1", "returned") in changes(undone)
    assert undone["start_command"] == f"divvyd --root {divvy.root} &"
    divvy.start()
    assert [divvy.show(job)["state"] for job in (cancelled, running, newer)] == ["cancelled", "running", "pending"]
    assert divvy.submit(*HELD) == late + 2


@pytest.mark.slow
def test_the_preview_agrees_with_the_recovery_of_services(divvy, services):
    divvy.run("pool", "all", "queue")
    old = services.start("old", "--gpus", "1")
    create(divvy)
    old.run("remove")
    services.start("new", "--gpus", "1").wait_ready(1)
    until(lambda: [s["name"] for s in divvy.json("service")["services"]] == ["new"], "the service is removed")
    divvy.stop()
    records, aside = divvy.root / "run/divvy/records", divvy.root / "records"
    records.rename(aside)  # as after a reboot
    plan = json.loads(divvy.run("backup", "restore", "--json", check=False).stdout)
    assert changes(plan) == [("service", "new", "removed"), ("service", "old", "returned")]
    aside.rename(records)

    (state_of(divvy) / "divvy.db").write_bytes(b"")
    plan = divvy.json("backup", "restore", "--yes")
    assert {change["id"]: change["effect"] for change in plan["changes"]} == {
        "new": "stays as it is now", "old": "is defined again, but stopped"}
    divvy.start()
    services.new("new").wait_ready(1)
    old.wait_state("stopped")


def test_a_copy_is_private_and_replaces_nothing(box, divvy):
    job = divvy.submit(*HELD)
    public = box.folder / "public"
    public.mkdir()
    public.chmod(0o1777)
    for copy in create(divvy, "it's here.db"), create(divvy, public):
        assert (copy.stat().st_mode & 0o777, jobs_in(copy, box.folder)) == (0o600, [job])
    (public / "link").symlink_to(box.folder / "target")
    (public / "stale.db-wal").write_text("log")
    before = contents(public)
    for taken in copy, public / "link", public / "stale.db":
        assert "is not overwritten" in refusal(divvy, "create", taken)
    assert "No such file" in refusal(divvy, "create", public / "missing/copy.db", status=4)

    divvy.stop()
    database = state_of(divvy) / "divvy.db"
    assert jobs_in(create(divvy), box.folder) == [job]
    sql(database, "INSERT OR REPLACE INTO meta VALUES ('bookings', '{')")
    assert f"{database} is damaged" in refusal(divvy, "create", public)
    assert contents(public) == before and not (box.folder / "target").exists()


def test_a_full_disk_leaves_no_copy_and_a_read_only_one_can_be_restored(box, divvy):
    require("mounts")
    disk = box.folder / "disk"
    disk.mkdir()
    harness.run("mount", "-t", "tmpfs", "-o", "size=32k,mode=700", "none", disk)
    try:
        assert "not enough disk space" in refusal(divvy, "create", disk)
        assert list(disk.iterdir()) == []
        job = divvy.submit(*HELD)
        divvy.kill()
        harness.run("mount", "-o", "remount,size=32M", disk)
        copy = copy_with_log(state_of(divvy) / "divvy.db", disk / "divvy.db")
        harness.run("mount", "-o", "remount,ro", disk)
        for path in state_of(divvy).glob("divvy.db*"):
            path.unlink()
        assert divvy.json("backup", "restore", "--yes", copy)["replaced"] is None
        assert divvy.start().show(job)["state"] == "pending"
    finally:
        harness.run("umount", "--lazy", disk)


def test_a_bad_file_changes_nothing(box, divvy):
    assert "there is no backup" in refusal(divvy, "restore", "--yes", status=4)
    divvy.submit(*HELD)
    good = create(divvy)
    divvy.stop()
    whole, state = good.read_bytes(), state_of(divvy)

    def file(name, data, statement="SELECT 1"):
        (box.folder / name).write_bytes(data)
        if data == whole or name == "other":
            sql(box.folder / name, statement)
        return box.folder / name

    bad = {file("empty", b""): "is empty",
           file("half", whole[:8192]): "is damaged",
           file("short", whole[:-1]): "truncated",
           file("zeroed", whole[:8192] + bytes(len(whole) - 8192)): "is damaged",
           file("packed", gzip.compress(whole)): "gunzip",
           file("text", b"PRAGMA foreign_keys=OFF;\n"): "not an SQLite database",
           file("other", b"", "CREATE TABLE jobs (id)"): "not one of Divvy",
           file("newer", whole, "PRAGMA user_version = 99"): "newer Divvy",
           file("record", whole, "UPDATE jobs SET request = '{'"): "is damaged",
           state / "backup": "a directory",
           state / "divvy.db": "the current database"}
    before = contents(state)
    for path, cause in bad.items():
        said = refusal(divvy, "restore", "--yes", path)
        assert f"cannot restore {path}:" in said and cause in said
    refusal(divvy, "restore", "--yes", box.folder / "missing", status=4)
    assert contents(state) == before

    shutil.copy(box.folder / "record", state / "backup/daily.1.db")
    (state / "divvy.db").write_bytes(b"x" * 4096)
    plan = divvy.json("backup", "restore", "--yes")
    assert plan["backup"]["file"] == str(good) and "daily.1.db" in plan["skipped"][0]
    assert [entry["kind"] for entry in plan["not_compared"]] == ["job", "service", "booking", "lease", "vgpu"]
    assert changes(plan) == [("job", "1", "unknown")] and not plan["undoable"]
    assert pathlib.Path(plan["replaced"]).read_bytes() == b"x" * 4096


@pytest.mark.root
def test_another_user_is_refused(divvy):
    assert "repeat this with sudo" in refusal(divvy, "create", status=5, user=60001)


@pytest.mark.root
def test_a_log_of_another_user_is_refused(box, divvy):
    copy = create(divvy, box.folder / "copy.db")
    log = box.folder / "copy.db-wal"
    log.write_bytes(bytes(64))
    os.chown(log, 60001, 60001)
    assert f"{log} would change the database, but has another owner" in refusal(divvy, "restore", "--yes", copy)


@pytest.mark.slow
def test_a_copy_of_each_release_is_restored_in_its_own_format(box):
    divvy, database = box.divvy, state_of(box.divvy) / "divvy.db"
    database.parent.mkdir(parents=True)
    for original in harness.SOURCE.glob("tests/released/*/state/divvy.db"):
        copy = shutil.copy(original, box.folder / "released.db")
        divvy.run("backup", "restore", "--yes", copy)
        assert copy.read_bytes() == original.read_bytes()
        assert jobs_in(database, box.folder) == jobs_in(create(divvy), box.folder) == jobs_in(copy, box.folder)
        assert sql(database, "PRAGMA user_version") == sql(copy, "PRAGMA user_version")
    divvy.run("backup", "restore", "--yes", harness.SOURCE / "tests/released/5fc1ebdd/state/divvy.db")
    done = divvy.run("backup", "restore", "--json", harness.SOURCE / "tests/released/64b4e49/state/divvy.db",
                     check=False)
    removed = {kind for kind, _, change in changes(json.loads(done.stdout)) if change == "removed"}
    assert removed >= {"service", "booking", "vgpu"}


@pytest.mark.slow
def test_a_kill_at_any_step_leaves_a_whole_database(box, divvy):
    old = divvy.submit(*HELD)
    copy = create(divvy)
    newer = divvy.submit(*HELD)
    divvy.kill()  # so the newer job is only in the log
    database, kill = state_of(divvy) / "divvy.db", box.folder / "kill"
    crashed = copy_with_log(database, box.folder / "crashed.db")
    kill.mkdir()

    def killed_at(point, *words):
        (kill / point).write_text("x")
        assert "ended unexpectedly" in refusal(divvy, *words, env={"DIVVY_KILL": str(kill)})

    killed_at("BACKUP_WRITTEN", "create", box.folder / "unfinished.db")
    assert not (box.folder / "unfinished.db").exists()
    for point in (name for name in points() if name.startswith("BACKUP_") and name != "BACKUP_WRITTEN"):
        pathlib.Path(f"{database}-shm").unlink(missing_ok=True)
        copy_with_log(crashed, database)
        killed_at(point, "restore", "--yes", copy)
        assert jobs_in(database, box.folder) == ([old] if point == "BACKUP_SWAPPED" else [old, newer]), point
    kept = [entry["file"] for entry in divvy.json("backup")["backups"] if entry["kind"] == "replaced"]
    assert [jobs_in(path, box.folder) for path in kept] == [[old, newer]] * 4

    divvy.start()
    assert divvy.submit(*HELD) == newer + 1
    killed_at("BACKUP_CLEARED", "restore", "--yes", copy)
    until(divvy.answers, "divvyd opens the old database again")
    assert divvy.show(newer + 1)["state"] == "pending"


def test_a_restore_names_the_command_that_starts_a_personal_queue(box):
    divvy = box.divvy
    box.machine.up("rtx4090")
    divvy.run("start")
    copy = create(divvy)
    divvy.run("stop")
    program, *words = shlex.split(divvy.json("backup", "restore", "--yes", copy)["start_command"])
    assert program == "divvy" and "Your personal queue has started" in divvy.run(*words).stdout


def test_the_state_directory_can_be_a_link_to_another_disk(box, divvy):
    held = divvy.submit(*HELD)
    divvy.stop()
    state_of(divvy).rename(box.folder / "disk")
    state_of(divvy).symlink_to(box.folder / "disk")
    divvy.start()
    job = divvy.submit("--gpus", "1", "--", "true")
    assert divvy.wait(job)["state"] == "completed"
    assert [one["id"] for one in divvy.json("history")["jobs"]] == [job]
    copy = create(divvy)
    divvy.stop()
    divvy.run("backup", "restore", "--yes", copy)
    assert divvy.start().show(held)["state"] == "pending" and state_of(divvy).is_symlink()
