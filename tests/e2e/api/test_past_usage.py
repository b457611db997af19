"""The load history, GPU events, and usage by day."""
import contextlib
import datetime
import sqlite3
import time

import pytest

import clocks
import harness
from api_jobs import WHOLE, get, start, submit

BUSY = ["divvy-probe", "--mem", "20G", "--load", "80", "--seconds", "600"]


def database(divvy):
    return contextlib.closing(sqlite3.connect(divvy.root / "var/lib/divvy/divvy.db", isolation_level=None))


def load(divvy, query):
    get(divvy, "/v1/inventory?fresh=true")
    return get(divvy, f"/v1/load?{query}")["series"]


@pytest.mark.slow
def test_load_history_of_jobs_survives_their_end_and_a_restart(box):
    divvy = start(box, "a100-80gb:2")
    whole = submit(divvy, WHOLE, argv=BUSY)
    sliced = submit(divvy, {"kind": "slices", "profile": "3g.40gb"}, argv=BUSY)

    def sampled(job, key):
        return any(any(series[key]) for series in load(divvy, f"job={job}"))

    harness.until(lambda: sampled(whole, "load_percent") and sampled(sliced, "mem_used_bytes"), "samples", every=0.3)
    assert set(load(divvy, f"job={sliced}")[0]["load_percent"]) == {None}  # A100 slices report none
    shown = "".join(harness.on_terminal([divvy.client, "show", job], divvy.env) for job in (whole, sliced))
    assert "load    not reported" in shown and "peak 20." in shown and "mean " in shown

    divvy.run("cancel", whole)
    divvy.wait(whole)
    before, = load(divvy, f"job={whole}")
    assert (before["address"], before["attempt"]) == (divvy.show(whole)["addresses"][0], 1)
    assert 20 << 30 <= max(filter(None, before["mem_used_bytes"])) < 22 << 30
    divvy.stop()
    divvy.start()
    assert load(divvy, f"job={whole}") == [before]
    for query, status in ("job=99", 404), ("gpu=9", 404), ("", 400), ("job=1&gpu=0", 400), ("gpu=0&points=0", 400):
        assert divvy.ask("GET", f"/v1/load?{query}")[0] == status


@pytest.mark.slow
def test_the_load_of_a_partitioned_gpu_is_that_of_its_slices(box):
    divvy = start(box, "h100-80gb-sxm:1")
    submit(divvy, {"kind": "slices", "profile": "3g.40gb"}, argv=["divvy-probe", "--load", "70", "--seconds", "600"])
    harness.until(lambda: 30 in load(divvy, "gpu=0&last_s=60&points=60")[0]["load_percent"], "70% of 3/7", every=0.3)


def test_a_crash_keeps_the_saved_history_and_downtime_is_a_gap(box):
    clock = clocks.Clock(box)
    divvy = start(box, "a100-80gb:1")
    clock.move(61)

    def saved():
        get(divvy, "/v1/inventory?fresh=true")
        with database(divvy) as db:
            return db.execute("SELECT count(*) FROM load_history").fetchone()[0] >= 3

    harness.until(saved, "the history is saved", every=0.3)
    divvy.kill()
    clocks.WallClock(box).put_forward(300)
    divvy.start()
    power = load(divvy, "gpu=0&last_s=1200&points=240")[0]["power_mw"]
    known = [i for i, value in enumerate(power) if value]
    assert len(power) == 240 and known[-1] == 239
    assert max(b - a for a, b in zip(known, known[1:])) >= 59


def test_the_history_is_bounded_by_age_and_count(box):
    divvy = start(box, "a100-80gb:1")
    divvy.stop()
    now = int(time.time())
    with database(divvy) as db:
        db.execute("BEGIN")
        db.executemany("INSERT INTO load_history VALUES (?, 900, ?, 1, 0, 0, 'gpu0', 0, x'33')",
                       [(job, now - 86400) for job in range(1, 20011)] + [(0, now - 40 * 86400)])
        db.execute("COMMIT")
    divvy.start()

    def oldest():
        with database(divvy) as db:
            return db.execute("SELECT min(from_s) FROM load_history").fetchone()[0]

    harness.until(lambda: oldest() > now - 2 * 86400, "old rows are deleted", every=0.2)
    divvy.stop()
    with database(divvy) as db:
        assert db.execute("SELECT count(*), min(job_id) FROM load_history WHERE job_id").fetchone() == (20000, 11)


def test_gpu_events_name_the_operator_and_are_not_repeated_by_a_restart(box):
    divvy = start(box, "a100-80gb:2")
    me = get(divvy, "/v1/me")["user"]
    divvy.run("pool", "gpu0", "off")
    box.machine.sim("fault", "gpu1", "xid:48")

    def events(*gpu):
        return divvy.json("health", "--events", *gpu)["events"]

    harness.until(lambda: {"fault", "health"} <= {event["kind"] for event in events("gpu1")}, "the fault is logged")
    assert [(event["kind"], event["user"], event["text"]) for event in events("gpu0")] == \
        [("pool", me, "The pool was set to off")]
    get(divvy, "/v1/inventory?fresh=true")
    divvy.run("mode", "gpu0", "whole")  # committed after the fault
    before = events()
    assert [event["xid"] for event in before if event["kind"] == "fault"] == [48]
    divvy.kill()
    divvy.start()
    assert events() == before and before[-1]["kind"] == "pool"
    divvy.run("health", "clear", "gpu1")
    assert ("cleared", me) in [(event["kind"], event["user"]) for event in events("gpu1")]
    assert "The pool was set to off" in divvy.run("health", "--events").stdout
    assert divvy.run("health", "--events", "gpu7", check=False).returncode == 4


def test_usage_by_day_and_waiting_times(box):
    divvy = start(box, "a100-80gb:1")
    for _ in range(3):
        divvy.wait(submit(divvy, WHOLE, argv=["true"]))
    me = get(divvy, "/v1/me")["user"]
    divvy.stop()
    days = [datetime.date.today() + datetime.timedelta(days=n) for n in range(-3, 3)]
    with database(divvy) as db:
        db.execute("UPDATE history SET submit_wall_us = started_wall_us - job_id * 60000000")
        for n in range(42):
            db.execute("INSERT INTO ledger VALUES (?, ?, 'nlp', 'whole', 'gpu0', 1, 0.0, ?, 0.0, 0.0, 7.2e9, 3.6e9,"
                       " 0.0, 0.0, 0.0)", (int(days[1].strftime("%Y%m%d")), f"user{n}", (n + 1) * 3.6e9))
    divvy.start()
    period = f"/v1/usage?from={days[0]}&to={days[-1]}"
    usage = get(divvy, f"{period}&step=day&account=nlp")
    assert usage["days"] == [str(day) for day in days[:-1]] and len(usage["lines"]) == 42
    assert usage["lines"][0]["daily"] == {"held_gpu_hours": [None, 42, 0, 0, None],
                                          "idle_gpu_hours": [None, 1, None, None, None], "busy_gpu_hours": [None] * 5}
    assert usage["daily_other"]["held_gpu_hours"][1] == 3 and "daily" not in usage["lines"][40]
    rows = divvy.run("usage", "--daily", "--csv", "--user", "user4", "--from", days[0]).stdout.splitlines()
    assert rows[1:] == [f"{days[1]},user4,5.000000,1.000000,"]

    mine, = get(divvy, f"{period}&waits=true&user={me}")["lines"]
    assert (mine["jobs"], mine["wait_median_us"], mine["wait_p90_us"]) == (3, 120 * 10**6, 180 * 10**6)
    assert divvy.run("usage", "--waits", "--user", me).stdout.split()[-3:] == ["3", "2m", "3m"]
    for query in "?by=card&waits=true", "?step=week", "?step=day&from=2026-01-01&to=2027-01-01":
        assert divvy.ask("GET", f"/v1/usage{query}")[0] == 400
