"""Programs of the release beside today's; tests/long/released/programs builds them and runs this.

DIVVY_RELEASE names the release, DIVVY_RELEASED its build directory, DIVVY_BUILD today's.
"""
import json
import os
import pathlib

import pytest

import harness
import surface

OLD = pathlib.Path(os.environ["DIVVY_RELEASED"]).resolve() / "src"
SURFACE = json.loads((harness.SOURCE / "tests/released" / os.environ["DIVVY_RELEASE"] / "surface.json").read_text())
CONFIG = "mode_hold: 0s\ncards:\n  default: {pool: queue, mode: auto}\n"
QUIET = "--output", "/dev/null"


def test_its_divvy_does_with_todays_divvyd_all_that_it_did(box):
    if os.environ["DIVVY_RELEASE"] == "64b4e49":  # it takes any divvyd's own children for programs that hold the GPU
        del box.machine.env["DIVVY_SIM_WITH"]
    box.divvy.client = OLD / "divvy"
    story = surface.Story(box)
    story.play()
    wrong = [*surface.lost_answers(SURFACE["answers"], story.shapes),
             *surface.lost_statuses(SURFACE["statuses"], story.statuses)]
    assert not wrong, "\n" + "\n".join(wrong)


@pytest.mark.root
def test_todays_divvyd_takes_over_while_jobs_run(box):
    """Jobs of the release end under their own supervisors, and what waited starts."""
    divvy = box.divvy
    box.machine.up("a100-80gb:2")
    divvy.configure(CONFIG)
    divvy.programs, divvy.client = OLD, OLD / "divvy"
    divvy.start()
    harness.until(lambda: divvy.json("status")["cards_queue"] == 2, "both cards are seen")
    go_on = box.folder / "go-on"
    slow = ["sh", "-c", f"until [ -e {go_on} ]; do sleep 0.1; done; exit 3"]
    on_slice = divvy.submit("--slice", "2g.20gb", *QUIET, "--", *slow)
    on_card = divvy.submit("--gpus", "1", "--time", "1h", *QUIET, "--", *slow)
    waits = divvy.submit("--gpus", "2", "--time", "1h", *QUIET, "--", "true")
    for job in on_slice, on_card:
        divvy.wait_state(job, "running")
    before = {job: divvy.show(job)["start_wall_us"] for job in (on_slice, on_card)}
    divvy.stop()
    divvy.programs, divvy.client = harness.PROGRAMS, harness.PROGRAMS / "divvy"
    divvy.start()
    for job, start in before.items():
        seen = divvy.show(job)
        assert (seen["state"], seen["start_wall_us"]) == ("running", start)
    assert divvy.run("attach", on_slice, "--", "true").returncode == 0
    assert divvy.show(waits)["state"] == "pending"
    go_on.touch()
    assert [divvy.wait(job)["exit_status"] for job in (on_slice, on_card, waits)] == [3, 3, 0]


@pytest.mark.root
def test_the_release_can_have_its_server_back(box):
    """Who goes back to it finds the jobs that it knew: in the copy that the upgrade made."""
    divvy = box.divvy
    box.machine.up("a100-80gb:2")
    divvy.configure(CONFIG)
    divvy.programs, divvy.client = OLD, OLD / "divvy"
    divvy.start()
    harness.until(lambda: divvy.json("status")["cards_queue"] == 2, "both cards are seen")
    ran = divvy.submit(*QUIET, "--", "true")
    divvy.wait(ran)
    divvy.stop()
    divvy.programs = harness.PROGRAMS
    divvy.start()
    divvy.stop()
    divvy.programs = OLD
    assert divvy.launch().daemon.wait(harness.PATIENCE) == 1
    assert "newer Divvy" in divvy.said()
    (copy,) = (divvy.root / "var/lib/divvy/backup").glob("divvy.db.*")
    harness.run(harness.PROGRAMS / "divvy", "backup", "restore", "--yes", copy, env=divvy.env)
    divvy.start()
    assert divvy.show(ran)["state"] == "completed"
    assert divvy.wait(divvy.submit("--gpus", "1", *QUIET, "--", "true"))["state"] == "completed"
