"""The daily backup, and divvyd's recovery after it is restored."""
import contextlib
import re
import sqlite3

import pytest

import harness
from harness import until
from clocks import WallClock

PROBE = ["--output", "/dev/null", "--", harness.PROGRAMS / "divvy-probe", "--mem", "4G", "--seconds", "600"]


def gpu_pids(box):
    return sorted(process["pid"] for card in box.machine.status()["cards"] for process in card["processes"])


def damage(divvy):
    """Returns divvyd's message about it."""
    divvy.stop()
    state = divvy.root / "var/lib/divvy"
    (state / "divvy.db").write_bytes(b"")
    done = harness.run(harness.PROGRAMS / "divvyd", env=divvy.env, check=False)
    assert done.returncode == 1
    return done.stderr


def restore_as_documented(divvy):
    manual = (harness.SOURCE / "docs/admin/upgrade-and-backup.md").read_text()
    command = re.search(r"## Restore the database\n[^`]+```sh\nsudo divvy (.*)\n```", manual)[1]
    divvy.run(*command.split(), "--yes")
    divvy.start()


@pytest.mark.slow
def test_a_restore_keeps_every_running_job_and_reuses_no_id(box):
    box.machine.up("a100-80gb:4")
    clock, divvy = WallClock(box), box.divvy
    divvy.configure("mode_hold: 0s\ncards: {default: {pool: queue, mode: auto}}\n")
    divvy.start()
    ended, requeued, extended = (divvy.submit("--gpus", "1", "--time", "1h", *PROBE) for _ in range(3))
    gate = divvy.submit(*PROBE[:3], "sh", "-c", f"until [ -e {box.folder}/go ]; do sleep 0.1; done")
    divvy.wait_state(gate, "running")
    released = divvy.submit("--hold", "--dependency", f"afterok:{gate}", "--slice", "1g.10gb", *PROBE)
    until(lambda: len(gpu_pids(box)) == 3, "three jobs run")
    backup = divvy.root / "var/lib/divvy/backup/daily.1.db"
    clock.put_forward(120)
    until(backup.exists, "divvyd makes a backup")

    (box.folder / "go").touch()
    divvy.run("release", released)
    divvy.wait_state(released, "running")
    array = divvy.submit("--array", "5-6", "--slice", "2g.20gb", *PROBE)
    divvy.wait_state(array + 1, "running")
    divvy.run("change", extended, "--time", "2h")
    divvy.run("requeue", requeued)
    until(lambda: divvy.show(requeued)["attempt"] == 2, "the job starts again")
    divvy.run("cancel", ended)
    successor = divvy.submit("--gpus", "1", *PROBE)
    divvy.wait_state(successor, "running")
    last = divvy.submit("--hold", *PROBE)
    until(lambda: len(gpu_pids(box)) == 6, "six jobs run")
    before = gpu_pids(box)

    assert re.search(rf"{backup} \(\w+ old\).*: divvy --root {divvy.root} backup restore$", damage(divvy))
    restore_as_documented(divvy)
    running = [requeued, extended, released, array, array + 1, successor]
    assert divvy.wait(ended)["state"] == divvy.wait(gate)["state"] == "lost"
    assert [divvy.show(job)["state"] for job in running] == ["running"] * 6
    assert divvy.show(extended)["limit_us"] == 7200 * 10**6
    whole_server = divvy.submit("--gpus", "4", *PROBE)
    assert whole_server == last + 1
    assert gpu_pids(box) == before
    divvy.run("cancel", *running)
    divvy.wait_state(whole_server, "running")  # so no GPU is quarantined, and no slice is left


def test_a_database_restored_from_a_public_copy_becomes_private(divvy):
    job = divvy.submit("--hold", *PROBE)
    divvy.kill()
    files = [divvy.root / f"var/lib/divvy/divvy.db{suffix}" for suffix in ("", "-wal", "-shm")]
    for path in files:
        path.chmod(0o644)
    divvy.start()
    assert divvy.show(job)["state"] == "pending"
    assert [path.stat().st_mode & 0o777 for path in files] == [0o600] * 3


def test_without_a_backup_an_empty_database_keeps_running_jobs(box, machine):
    box.divvy.configure("cards: {default: {pool: queue}}\n")
    divvy = box.divvy.start()
    output = box.folder / "index"
    job = divvy.submit("--array", "7", "--gpus", "1", "--output", "/dev/null", "--", "sh", "-c",
                       f'echo "$DIVVY_ARRAY_INDEX" >>{output}; exec "$@"', "sh", *PROBE[3:])
    before = until(lambda: gpu_pids(box), "the job runs")
    assert "there is no backup" in damage(divvy)
    for path in divvy.root.glob("var/lib/divvy/divvy.db*"):
        path.unlink()
    divvy.start()
    assert (divvy.show(job)["state"], gpu_pids(box)) == ("running", before)
    divvy.run("requeue", job)
    until(lambda: output.read_text() == "7\n7\n", "the task runs again with its index")


@pytest.mark.slow
def test_a_restore_reverts_everything_but_running_jobs(box):
    """Restores a copy that was made while divvyd ran, as sqlite3's .backup command makes it."""
    box.machine.up("a100-80gb:3")
    divvy, runs = box.divvy, box.folder / "runs"
    divvy.configure("mode_hold: 0s\ncards: {default: {pool: queue, mode: auto}}\n")
    divvy.start()
    ran = divvy.submit("--hold", *PROBE[:3], "sh", "-c", f"echo run >>{runs}")
    cancelled = divvy.submit("--hold", *PROBE)
    state = divvy.root / "var/lib/divvy"
    (state / "backup").mkdir(exist_ok=True)
    with contextlib.closing(sqlite3.connect(state / "divvy.db")) as live, \
            contextlib.closing(sqlite3.connect(state / "backup/daily.1.db")) as copy:
        live.backup(copy)

    divvy.run("release", ran)
    divvy.run("cancel", cancelled)
    unknown = divvy.submit("--slice", "1g.10gb", *PROBE[:3], "true")
    assert divvy.wait(ran)["state"] == divvy.wait(unknown)["state"] == "completed"
    divvy.run("lease", "gpu1")
    lease, = divvy.json("lease")["leases"]
    divvy.run("mode", "gpu2", "whole")
    divvy.run("pool", "gpu2", "off")
    until(lambda: not list(state.glob("jobs/*.1")), "the job directories are removed")

    damage(divvy)
    restore_as_documented(divvy)
    assert divvy.show(ran)["state"] == divvy.show(cancelled)["state"] == "pending"
    assert divvy.run("show", unknown, check=False).returncode != 0
    assert [kept["id"] for kept in divvy.json("lease")["leases"]] == [lease["id"]]
    gpu2 = divvy.json("gpus")["cards"][2]
    assert (gpu2["pool"], gpu2["mode"]) == ("queue", "auto")
    until(lambda: "divvy slice" in " ".join(divvy.run("status").stdout.split()), "status reports the idle slice")
    divvy.run("lease", "end", lease["id"])
    divvy.run("lease", "gpu1")
    assert divvy.json("lease")["leases"][0]["id"] > lease["id"]
    divvy.run("release", ran)
    assert divvy.wait(ran)["state"] == "completed"
    assert runs.read_text() == "run\nrun\n"


def test_a_backup_can_be_copied_into_place_after_a_stop(divvy, box):
    database, copy = divvy.root / "var/lib/divvy/divvy.db", box.folder / "copy.db"
    earlier = divvy.submit("--hold", *PROBE)
    divvy.run("backup", "create", copy)
    divvy.submit("--hold", "--array", "0-99", *PROBE)
    # Like the process that reads the history, which can outlive divvyd by a moment.
    with contextlib.closing(sqlite3.connect(f"{database.as_uri()}?mode=ro", uri=True)) as reader:
        reader.execute("PRAGMA user_version").fetchall()
        divvy.stop()
    database.write_bytes(copy.read_bytes())
    divvy.start()
    assert [job["id"] for job in divvy.json("queue")["jobs"]] == [earlier]
