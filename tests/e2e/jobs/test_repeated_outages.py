"""An outage that has passed does not count against a waiting job during the next one."""

import pytest

import clocks
import harness

DAY = 24 * 3600


@pytest.mark.slow
def test_a_long_sweep_survives_two_short_outages(box):
    box.machine.up("rtx4090")
    clock, divvy = clocks.WallClock(box), box.divvy
    divvy.configure("cards: {default: {pool: queue, mode: whole}}\n")
    divvy.start()
    home, away = box.folder / "home", box.folder / "away"
    home.mkdir()
    script = "until [ -e go ]; do sleep 0.1; done"
    first = divvy.submit("--hold", "--gpus", 1, "--array", "1-3", "--", "sh", "-c", script, cwd=home)
    tasks = range(first, first + 3)

    def have_been_tried(jobs):
        shown = [divvy.show(job) for job in jobs]
        assert "failed" not in [job["state"] for job in shown]
        return all(job["reason_code"] == "start_failed" for job in shown)

    def advance(seconds):
        clock.put_forward(seconds)
        divvy.run("status")  # its timers do not notice

    home.rename(away)
    divvy.run("release", first)
    harness.until(lambda: have_been_tried(tasks), "the first outage has delayed every task")
    away.rename(home)
    advance(600)
    running = harness.until(lambda: [job for job in tasks if divvy.known_state(job) == "running"], "a task runs")[0]
    waiting = [job for job in tasks if job != running]

    advance(2 * DAY)
    home.rename(away)
    divvy.run("cancel", f"{first}_{running - first + 1}")
    harness.until(lambda: have_been_tried(waiting), "the second outage has delayed the others")
    (away / "go").touch()
    away.rename(home)
    advance(2 * DAY + 600)
    assert [divvy.wait(job)["state"] for job in waiting] == ["completed"] * 2
