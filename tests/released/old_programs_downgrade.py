"""A downgrade with work in progress, to 0.4.0 or later. It is run as old_programs.py is."""
import os
import pathlib

import pytest

import harness

OLD = pathlib.Path(os.environ["DIVVY_RELEASED"]).resolve() / "src"
CONFIG = "mode_hold: 0s\ngpus:\n  default: {pool: queue, mode: auto}\n"
QUIET = "--output", "/dev/null"


@pytest.mark.root
def test_the_release_takes_over_todays_jobs(box):
    """One runs, one ends and leaves a process while no divvyd runs, and one waits for its directory."""
    divvy, home = box.divvy, box.folder / "home"
    box.machine.up("a100-80gb:2")
    divvy.configure(CONFIG)
    divvy.start()
    home.mkdir()
    stuck = divvy.submit("--hold", *QUIET, "--", "true", cwd=home)
    home.rmdir()
    divvy.run("release", stuck)
    harness.until(lambda: divvy.show(stuck)["reason_code"] == "start_failed", "it waits for its directory")
    waits = "sh", "-c", "until [ -e $0 ]; do sleep 0.1; done; sleep 1000 & exit 3"
    ended, running = (divvy.submit("--gpus", "1", *QUIET, "--", *waits, name) for name in ("first", "second"))
    for job in ended, running:
        divvy.wait_state(job, "running")
    divvy.stop()
    home.mkdir()
    (box.folder / "first").touch()
    harness.until((divvy.root / f"var/lib/divvy/jobs/{ended}.1/exit").exists, "the first has ended")
    divvy.programs, divvy.client = OLD, OLD / "divvy"
    divvy.start()
    assert divvy.show(running)["state"] == "running"
    (box.folder / "second").touch()
    assert [divvy.wait(job)["exit_status"] for job in (stuck, ended, running)] == [0, 3, 3]
