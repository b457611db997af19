"""When a job may start: holds, begin times, deadlines, other jobs, arrays, requeue."""
import sqlite3
import time

import pytest

import harness
from clocks import BothClocks
from harness import until

OTHER = 65534


@pytest.fixture
def out(box):
    folder = box.folder / "out"
    folder.mkdir()
    folder.chmod(0o1777)
    return folder


def gated(out, name="go", then="exit 0"):
    """A command that ends once the file `name` is there."""
    return ["sh", "-c", f"until [ -e {out}/{name} ]; do sleep 0.02; done; {then}"]


def reason(divvy, job):
    return divvy.show(job)["reason"]


def refused(divvy, *words, user=None):
    done = divvy.run(*words, check=False, user=user)
    assert done.returncode != 0, done.stdout
    return done.stderr


# ---- holds ----

@pytest.mark.smoke
def test_a_held_job_waits_until_it_is_released(divvy):
    job = divvy.submit("--hold", "--", "true")
    assert "released" in reason(divvy, job) and divvy.show(job)["hold"] == "user"
    assert "held" in divvy.run("why", job).stdout
    divvy.kill()
    divvy.start()
    assert divvy.show(job)["state"] == "pending" and divvy.show(job)["hold"] == "user"
    divvy.run("release", job)
    assert divvy.wait(job)["state"] == "completed"
    assert "ended already" in refused(divvy, "release", job)


@pytest.mark.slow
def test_a_hold_keeps_a_waiting_job_back_and_lets_a_running_one_finish(divvy, out):
    first = divvy.submit("--gpus", "2", "--", *gated(out))
    divvy.wait_state(first, "running")
    second = divvy.submit("--gpus", "2", "--", "true")
    divvy.run("hold", second)
    assert "held only if it returns to the queue" in divvy.run("hold", first).stderr
    (out / "go").touch()
    assert divvy.wait(first)["state"] == "completed"
    assert divvy.show(second)["state"] == "pending"
    divvy.run("release", second)
    assert divvy.wait(second)["state"] == "completed"
    assert "not held" in refused(divvy, "release", divvy.submit("--begin", "now+1h", "--", "true"))


@pytest.mark.root
@pytest.mark.slow
def test_an_owner_cannot_release_what_an_operator_holds(divvy):
    job = divvy.submit("--hold", "--output", "/dev/null", "--", "true", user=OTHER)
    divvy.run("hold", job)
    assert divvy.show(job)["hold"] == "operator"
    divvy.run("hold", job, user=OTHER)
    assert "only operators" in refused(divvy, "release", job, user=OTHER)
    divvy.run("release", job)
    assert divvy.wait(job)["state"] == "completed"


# ---- behind one's own others ----

@pytest.mark.smoke
def test_a_nice_job_starts_after_its_owners_others(divvy, out, box):
    script = out / "sweep.sh"
    script.write_text(f"#!/bin/sh\n#SBATCH --nice\n#SBATCH --gpus=2\necho sweep >>{out}/order\n")
    first = divvy.submit("--gpus", "2", "--", *gated(out))
    divvy.wait_state(first, "running")
    sweep = divvy.submit(str(script))
    last = divvy.submit("--nice", "101", "--gpus", "2", "--", "sh", "-c", f"echo last >>{out}/order")
    usual = divvy.submit("--gpus", "2", "--", "sh", "-c", f"echo usual >>{out}/order")
    divvy.kill()
    divvy.start()
    assert [divvy.show(job)["nice"] for job in (sweep, last, usual)] == [100, 101, 0]
    assert "nice        100" in divvy.run("show", sweep).stdout
    assert "--nice 100 puts it behind 1 job submitted later" in divvy.run("why", sweep).stdout
    assert "--nice" not in divvy.run("why", usual).stdout
    (out / "go").touch()
    for job in (usual, sweep, last):
        assert divvy.wait(job)["state"] == "completed"
    assert (out / "order").read_text().split() == ["usual", "sweep", "last"]


@pytest.mark.slow
@pytest.mark.parametrize("value", ["-1", "2147483646", "low", ""])
def test_how_nice_a_job_can_be(divvy, value):
    said = refused(divvy, "submit", "--nice", value, "--", "true")
    assert "--nice: " in said and "2147483645" in said


# ---- begin and deadline ----

@pytest.mark.slow
def test_a_job_begins_at_its_time(divvy):
    soon = divvy.submit("--begin", "now+1s", "--", "true")
    later = divvy.submit("--begin", "now+2h", "--", "true")
    assert "deferred until" in reason(divvy, later)
    ended = divvy.wait(soon)
    assert ended["state"] == "completed"
    assert ended["start_wall_us"] >= ended["begin_wall_us"]
    divvy.kill()
    divvy.start()
    assert "deferred until" in reason(divvy, later)


@pytest.mark.slow
def test_what_no_card_gives_at_present_may_be_asked_for_later(divvy):
    """Cards that are cut by day are whole at night."""
    for card in ("gpu0", "gpu1"):
        divvy.run("mode", card, "slices")
    assert "the mode there allows only slices" in refused(divvy, "submit", "--gpus", "1", "--", "true")
    job = divvy.submit("--begin", "now+1s", "--gpus", "1", "--", "true")
    divvy.run("mode", "gpu0", "whole")
    assert divvy.wait(job)["state"] == "completed"


@pytest.mark.slow
def test_a_deadline_that_cannot_be_kept_ends_the_job(divvy, out):
    blocker = divvy.submit("--gpus", "2", "--", *gated(out))
    divvy.wait_state(blocker, "running")
    job = divvy.submit("--gpus", "1", "--time", "1h", "--deadline", "now+3603s", "--", "true")
    ended = divvy.wait(job)
    assert ended["state"] == "cancelled" and "deadline" in ended["reason"], ended
    (out / "go").touch()


@pytest.mark.slow
def test_a_job_without_a_limit_ends_at_its_deadline(box, machine):
    clock, divvy = BothClocks(box), box.divvy
    divvy.configure("driver_timeout: 1d\n")
    job = divvy.start().submit("--deadline", "now+1h", "--", "sleep", "600")
    divvy.wait_state(job, "running")
    clock.put_forward(3600)
    clock.skip_boot_time(3600)
    divvy.run("signal", "CONT", job, check=False)  # the supervisor's timer does not notice the jump
    assert divvy.wait(job)["state"] == "timeout"


@pytest.mark.parametrize("words, said", [
    (("--begin", "25:00"), "is not a time"), (("--begin", "now+5"), "unit"),
    (("--begin", "2026-02-31"), "is not a time"), (("--deadline", "2001-01-01"), "passed"),
    (("--time", "2h", "--deadline", "now+1h"), "time limit"),
    (("--time", "2h", "--begin", "now+1h", "--deadline", "now+2h"), "--deadline"),
])
@pytest.mark.slow
def test_times_that_cannot_be_are_refused(divvy, words, said):
    assert said in refused(divvy, "submit", *words, "--", "true")


# ---- dependencies ----

@pytest.mark.smoke
def test_a_chain_runs_in_order(divvy, out):
    jobs = [divvy.submit("--hold", "--output", "/dev/null", "--", "sh", "-c", f"echo 0 >> {out}/seen")]
    for i in range(1, 4):
        jobs.append(divvy.submit("--dependency", f"afterok:{jobs[-1]}", "--output", "/dev/null", "--",
                                 "sh", "-c", f"echo {i} >> {out}/seen"))
    assert f"waiting for #{jobs[0]} to complete" in reason(divvy, jobs[1])
    divvy.kill()
    divvy.start()
    divvy.run("release", jobs[0])
    assert divvy.wait(jobs[-1])["state"] == "completed"
    assert (out / "seen").read_text().split() == ["0", "1", "2", "3"]


def test_what_can_never_be_met_is_cancelled_with_the_reason(divvy, out):
    fails = divvy.submit("--", *gated(out, then="exit 3"))
    ok = divvy.submit("--dependency", f"afterok:{fails}", "--", "true")
    chained = divvy.submit("--dependency", f"afterok:{ok}", "--", "true")
    stays = divvy.submit("--dependency", f"afterok:{fails}", "--keep-invalid", "--", "true")
    notok = divvy.submit("--dependency", f"afternotok:{fails}", "--", "true")
    either = divvy.submit("--dependency", f"afterok:{fails}?afterany:{fails}", "--", "true")
    (out / "go").touch()
    assert divvy.wait(fails)["state"] == "failed"
    assert divvy.wait(notok)["state"] == "completed"
    assert divvy.wait(either)["state"] == "completed"
    ended = divvy.wait(ok)
    assert ended["state"] == "cancelled" and f"afterok:{fails} can never be met" in ended["reason"]
    assert divvy.wait(chained)["state"] == "cancelled"
    assert divvy.show(stays)["state"] == "pending" and "never" in reason(divvy, stays)
    assert "can never be met" in refused(divvy, "submit", "--dependency", f"afterok:{fails}", "--", "true")


def test_after_waits_for_a_start_alone(divvy, out):
    first = divvy.submit("--hold", "--", *gated(out))
    second = divvy.submit("--dependency", f"after:{first}", "--", "true")
    divvy.run("release", first)
    assert divvy.wait(second)["state"] == "completed"
    assert divvy.show(first)["state"] == "running"
    (out / "go").touch()


def minutes_later(wall_us, minutes):
    return time.strftime("%H:%M", time.localtime(wall_us / 1e6 + 60 * minutes))


@pytest.mark.slow
def test_after_may_want_minutes_more(divvy, out):
    """As told before and after a start, over a restart, and carried out by the clock."""
    first = divvy.submit("--hold", "--", *gated(out))
    script = out / "script"
    script.write_text(f"#!/bin/sh\n#SBATCH --dependency=after:{first}+10\n")
    second = divvy.submit(script)
    assert reason(divvy, second) == f"waiting for #{first} to start and 10 minutes more"
    divvy.run("release", first)
    began = divvy.wait_state(first, "running")["start_wall_us"]
    says = f"starts 10 minutes after #{first} started: at {minutes_later(began, 10)}"
    assert reason(divvy, second) == says and says in divvy.run("queue").stdout.replace("\n", " ")
    divvy.kill()
    divvy.start()
    assert reason(divvy, second) == says and says in divvy.json("why", second)["summary"]
    divvy.kill()
    began = time.time_ns() // 1000 - 598_000_000  # as if ten minutes had passed but for two seconds
    with sqlite3.connect(divvy.root / "var/lib/divvy/divvy.db") as store:
        store.execute("UPDATE attempts SET started_wall_us = ? WHERE job_id = ?", (began, first))
    store.close()
    divvy.start()
    ended = divvy.wait(second)
    assert ended["state"] == "completed" and ended["start_wall_us"] >= began + 600_000_000
    assert divvy.show(first)["state"] == "running"
    (out / "go").touch()


def test_a_start_is_not_taken_back_by_a_requeue(divvy, out):
    """The first start is what counts, whatever becomes of it and of divvyd."""
    first = divvy.submit("--gpus", "1", "--", *gated(out))
    later = divvy.submit("--dependency", f"after:{first}+10", "--", "true")
    began = divvy.wait_state(first, "running")["start_wall_us"]
    says = f"starts 10 minutes after #{first} started: at {minutes_later(began, 10)}"
    divvy.run("requeue", first)
    harness.until(lambda: divvy.show(first)["attempt"] == 2, "it runs again")
    divvy.wait_state(first, "running")
    divvy.run("pool", "all", "off")
    divvy.run("requeue", first)
    divvy.wait_state(first, "pending")
    at_once = divvy.submit("--dependency", f"after:{first}", "--", "true")
    assert divvy.wait(at_once)["state"] == "completed"
    for _ in range(2):
        assert reason(divvy, later) == says
        divvy.kill()
        divvy.start()
    assert divvy.show(first)["state"] == "pending"
    divvy.run("cancel", first, later)


def test_minutes_count_from_the_end_of_what_never_started(divvy):
    first = divvy.submit("--hold", "--", "true")
    second = divvy.submit("--dependency", f"after:{first}+2", "--", "true")
    either = divvy.submit("--dependency", f"after:{first}+2?afternotok:{first}", "--", "true")
    divvy.run("cancel", first)
    assert f"2 minutes after #{first} was cancelled: at " in reason(divvy, second)
    assert divvy.wait(either)["state"] == "completed"
    divvy.run("cancel", second)


def test_of_a_singleton_one_runs_at_a_time(divvy, out):
    first = divvy.submit("--name", "one", "--", *gated(out))
    other = divvy.submit("--name", "two", "--dependency", "singleton", "--", "true")
    second = divvy.submit("--name", "one", "--dependency", "singleton", "--", *gated(out, "go2"))
    third = divvy.submit("--name", "one", "--dependency", "singleton", "--", "true")
    assert divvy.wait(other)["state"] == "completed"
    assert f"#{first}" in reason(divvy, second)
    (out / "go").touch()
    divvy.wait_state(second, "running")
    assert f"#{second}" in reason(divvy, third)
    (out / "go2").touch()
    assert divvy.wait(third)["state"] == "completed"


def test_dependencies_that_cannot_be_are_refused(divvy):
    job = divvy.submit("--hold", "--", "true")
    for words, said in (("afterok:99", "no job 99"), (f"afterok:{job}_3", "no task 3"),
                        ("before:1", "before"), (f"afterany:{job}+5", "not with afterany"),
                        (f"after:{job}+soon", "the minutes after +"),
                        ("afterok", "needs a job ID"),
                        ("singleton:1", "does not take job IDs"),
                        ("afterok:1,after:1?after:1", "not both"),
                        (",".join(["after:1"] * 65), "at most 64")):
        assert said in refused(divvy, "submit", "--dependency", words, "--", "true"), words


# ---- arrays ----

@pytest.mark.smoke
def test_an_array_runs_each_index_once(divvy, out):
    job = divvy.submit("--array", "1,3,5-9:2", "--output", out / "log-%A-%a", "--", "sh", "-c",
                       'echo $DIVVY_ARRAY_JOB_ID $DIVVY_ARRAY_INDEX $DIVVY_ARRAY_COUNT $DIVVY_JOB_ID')
    assert divvy.run("wait", job).returncode == 0
    for at, index in enumerate((1, 3, 5, 7, 9)):
        assert (out / f"log-{job}-{index}").read_text() == f"{job} {index} 5 {job + at}\n"
    assert divvy.run("logs", f"{job}_9").stdout == f"{job} 9 5 {job + 4}\n"
    assert divvy.show(f"{job}_7")["id"] == job + 3


def test_an_array_keeps_its_limit(divvy, out):
    job = divvy.submit("--array", "0-9%2", "--output", "/dev/null", "--", "sh", "-c",
                       f"touch {out}/r$DIVVY_ARRAY_INDEX; sleep 0.05; ls {out} | grep -c r >> {out}/seen;"
                       f" rm {out}/r$DIVVY_ARRAY_INDEX")
    assert divvy.run("wait", job).returncode == 0
    counts = [int(n) for n in (out / "seen").read_text().split()]
    assert len(counts) == 10 and max(counts) <= 2


def test_a_waiting_array_is_shown_in_one_line_and_cancelled_in_parts(divvy, out):
    job = divvy.submit("--array", "0-99%4", "--output", "/dev/null", "--", *gated(out))
    for i in range(4):
        divvy.wait_state(f"{job}_{i}", "running")
    shown = divvy.run("queue").stdout
    assert f"{job}_[4-99%4]" in shown and f"{job}_3" in shown and len(shown.splitlines()) == 6, shown
    assert len(divvy.json("queue")["jobs"]) == 100
    divvy.run("cancel", f"{job}_7", f"{job}_[90-99]")
    assert f"{job}_[4-6,8-89%4]" in divvy.run("queue").stdout
    divvy.run("hold", job)
    assert [divvy.show(f"{job}_{i}")["hold"] for i in (3, 4)] == [None, "user"]
    assert f"held 4 of 5 tasks; job {job}_7 has ended" in divvy.run("hold", f"{job}_[3-7]").stderr
    assert divvy.run("release", f"{job}_3").stderr == ""
    assert "released 85 of 89 tasks; no others were held" in divvy.run("release", job).stderr
    divvy.run("hold", f"{job}_4")
    divvy.kill()
    divvy.start()
    divvy.run("cancel", f"{job}_0")
    divvy.wait_state(f"{job}_5", "running")
    assert divvy.show(f"{job}_4")["hold"] == "user"
    assert "no task 200" in refused(divvy, "cancel", f"{job}_200")
    assert "not an array" in refused(divvy, "show", f"{job + 1}_1")
    divvy.run("cancel", job)
    until(lambda: not divvy.json("queue")["jobs"], "all of it has ended", patience=60)


def test_others_wait_for_all_of_an_array_or_one_task(divvy, out):
    array = divvy.submit("--array", "0-3", "--output", "/dev/null", "--", "sh", "-c",
                         f"until [ -e {out}/go$DIVVY_ARRAY_INDEX ]; do sleep 0.02; done")
    one = divvy.submit("--dependency", f"afterok:{array}_2", "--", "true")
    whole = divvy.submit("--dependency", f"afterok:{array}", "--", "true")
    (out / "go2").touch()
    assert divvy.wait(one)["state"] == "completed"
    assert divvy.show(whole)["state"] == "pending"
    for i in (0, 1, 3):
        (out / f"go{i}").touch()
    assert divvy.wait(whole)["state"] == "completed"


def test_a_dependency_on_an_array_is_decided_by_the_right_task(divvy, out):
    array = divvy.submit("--array", "0-2%1", "--output", "/dev/null", "--", "sh", "-c",
                         f"until [ -e {out}/go$DIVVY_ARRAY_INDEX ]; do sleep 0.02; done; [ $DIVVY_ARRAY_INDEX != 1 ]")
    waiting = {kind: divvy.submit("--dependency", f"{kind}:{array}", "--", "true")
               for kind in ("afterok", "after", "afternotok", "afterany")}
    (out / "go0").touch()
    divvy.wait_state(f"{array}_1", "running")
    assert {divvy.show(job)["state"] for job in waiting.values()} == {"pending"}
    (out / "go1").touch()
    assert divvy.wait(waiting.pop("afterok"))["state"] == "cancelled", "one failure decides"
    assert divvy.wait(waiting.pop("after"))["state"] == "completed", "the last task has started"
    assert {divvy.show(job)["state"] for job in waiting.values()} == {"pending"}
    (out / "go2").touch()
    assert {divvy.wait(job)["state"] for job in waiting.values()} == {"completed"}


@pytest.mark.slow
def test_ten_thousand_tasks_are_one_spec(divvy, box):
    job = divvy.submit("--array", "0-9999", "--hold", "--output", "/dev/null", "--", "true",
                       env={"BIG": "x" * 50000})
    assert f"{job}_[0-9999]" in divvy.run("queue").stdout
    store = box.divvy.root / "var/lib/divvy/divvy.db"
    wal = box.divvy.root / "var/lib/divvy/divvy.db-wal"
    assert store.stat().st_size + wal.stat().st_size < 12 << 20
    divvy.run("cancel", job)
    assert divvy.run("queue").stdout.count("\n") <= 1


@pytest.mark.parametrize("words, said", [
    ("5-3", "backwards"), ("a", "array"), ("0-99999", "at most"), ("1:2", "range"), ("", "array"),
    ("0-3%0", "limit"),
])
@pytest.mark.slow
def test_arrays_that_cannot_be_are_refused(divvy, words, said):
    assert said in refused(divvy, "submit", "--array", words, "--", "true")
    assert "submit" in refused(divvy, "run", "--array", "0-1", "--", "true")


# ---- requeue ----

@pytest.mark.smoke
def test_a_requeued_job_begins_anew_at_its_old_place(divvy, out):
    job = divvy.submit("--gpus", "2", "--output", out / "log", "--", "sh", "-c",
                       "echo $DIVVY_ATTEMPT; [ $DIVVY_ATTEMPT = $DIVVY_JOB_ID.2 ] || sleep 600")
    divvy.wait_state(job, "running")
    waits = divvy.submit("--gpus", "2", "--", "true")
    divvy.run("requeue", job)
    ended = divvy.wait(job)
    assert (ended["state"], ended["attempt"]) == ("completed", 2)
    after = divvy.wait(waits)
    assert after["start_wall_us"] >= ended["end_wall_us"], "it was at its old place"
    assert "ended already" in refused(divvy, "requeue", job)


def test_what_does_not_run_or_must_not_is_not_requeued(divvy, out):
    waits = divvy.submit("--hold", "--", "true")
    assert "only running jobs" in refused(divvy, "requeue", waits)
    once = divvy.submit("--no-requeue", "--", *gated(out))
    divvy.wait_state(once, "running")
    assert "--no-requeue" in refused(divvy, "requeue", once)
    (out / "go").touch()
    assert divvy.wait(once)["attempt"] == 1
    assert "contradict" in refused(divvy, "submit", "--no-requeue", "--requeue-on-fault", "--", "true")


@pytest.mark.root
def test_only_the_owner_and_operators_may(divvy):
    job = divvy.submit("--hold", "--", "true")
    for verb in ("hold", "release", "requeue"):
        assert "only its owner and operators" in refused(divvy, verb, job, user=OTHER)
