"""A downgrade with work in progress, to 0.4.0 or later. It is run as old_programs.py is."""
import os
import pathlib
import shutil

import pytest

import harness
from frozen_projects import Project

OLD = pathlib.Path(os.environ["DIVVY_RELEASED"]).resolve() / "src"
CONFIG = "mode_hold: 0s\ngpus:\n  default: {pool: queue, mode: auto}\n"
QUIET = "--output", "/dev/null"
BEFORE_0_5 = os.environ["DIVVY_RELEASE"] == "a5f721b2"
BEFORE_0_6 = BEFORE_0_5 or os.environ["DIVVY_RELEASE"] == "20566477"


def only_before_0_5(test):
    """The test is of a feature that 0.4.0 lacks."""
    return test if BEFORE_0_5 else None


def only_before_0_6(test):
    """The test is of a feature that 0.5.0 lacks."""
    return test if BEFORE_0_6 else None


def switch_to(divvy, programs):
    divvy.stop()
    if programs == OLD:
        shutil.rmtree(divvy.root / "run/divvy/records")
    divvy.programs, divvy.client = programs, programs / "divvy"
    divvy.start()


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
    switch_to(divvy, OLD)
    assert divvy.show(running)["state"] == "running"
    (box.folder / "second").touch()
    assert [divvy.wait(job)["exit_status"] for job in (stuck, ended, running)] == [0, 3, 3]


@only_before_0_5
def test_the_release_waits_for_the_whole_array_of_an_aftercorr(divvy, box):
    good, bad = (divvy.submit("--hold", "--array", "0-2", *QUIET, "--", "true") for _ in range(2))
    after_good, after_bad, freed = (divvy.submit("--array", "0-2", "-d", f"aftercorr:{array}", *QUIET, "--", "true")
                                    for array in (good, bad, bad))
    divvy.run("cancel", f"{bad}_0")
    divvy.wait(freed)
    switch_to(divvy, OLD)
    divvy.run("backup", "create", box.folder / "copy.db")
    divvy.run("release", f"{good}_0", f"{bad}_1")
    divvy.run("wait", f"{good}_0", f"{bad}_1")
    assert [divvy.show(job)["state"] for job in (after_good, after_bad + 1)] == ["pending"] * 2
    divvy.run("release", good)
    divvy.run("wait", after_good)
    divvy.run("change", freed, "--dependency", f"afterany:{good}")
    assert divvy.wait(freed + 2)["state"] == "completed"

    switch_to(divvy, harness.PROGRAMS)
    assert (divvy.wait(after_bad + 1)["state"], divvy.show(after_bad + 2)["state"]) == ("completed", "pending")


@only_before_0_5
def test_the_release_ignores_a_limit_on_failures(divvy, box):
    sweep = divvy.submit("--array", "0-3%1", "--max-failures", 1, *QUIET, "--", "false")
    harness.until(lambda: divvy.show(sweep + 3)["hold"], "the sweep is held")
    switch_to(divvy, OLD)
    divvy.run("backup", "create", box.folder / "copy.db")
    assert divvy.show(sweep + 3)["hold"]
    divvy.run("release", sweep)
    assert [divvy.wait(sweep + task)["exit_status"] for task in range(4)] == [1] * 4


def test_the_release_leaves_results_in_a_snapshot(divvy, box):
    project = box.folder / "project"
    harness.run("git", "init", project)
    (project / "train.sh").write_text("until [ -e $2 ]; do sleep 0.1; done; touch $1\n")
    harness.run("git", "-C", project, "add", "train.sh")
    running, pending = (divvy.submit("--snapshot", "--hold", *QUIET, "--", "sh", "train.sh", name, box.folder / "go", cwd=project)
                        for name in ("first", "second"))
    divvy.run("release", running)
    divvy.wait_state(running, "running")
    switch_to(divvy, OLD)
    (box.folder / "go").touch()
    divvy.run("wait", running)
    divvy.run("release", pending)
    divvy.run("wait", pending)
    assert ((project / "first").exists(), (project / "second").exists()) == (True, not BEFORE_0_5)
    assert pathlib.Path(divvy.show(pending)["cwd"], "second").exists()


@only_before_0_5
def test_the_release_keeps_the_limit_of_a_job_without_time(box):
    divvy, week_us = box.divvy, 7 * 86400 * 10**6
    box.machine.up("a100-80gb")
    divvy.configure(CONFIG + "soft_defaults: on\ndefault_time: 1d\nmax_time: 7d\n")
    divvy.start()
    jobs = [divvy.submit("--gpus", "1", *QUIET, "--", "sleep", "600") for _ in range(2)]
    divvy.wait_state(jobs[0], "running")
    switch_to(divvy, OLD)
    for job in jobs:
        assert divvy.wait_state(job, "running")["limit_us"] == week_us
        divvy.run("cancel", job)


@only_before_0_5
def test_the_release_waits_for_no_directory_or_rerun(divvy, box):
    home = box.folder / "home"
    home.mkdir()
    stuck = divvy.submit("--hold", *QUIET, "--", "true", cwd=home)
    home.rmdir()
    divvy.run("release", stuck)
    harness.until(lambda: divvy.show(stuck)["reason_code"] == "start_failed", "it waits for its directory")
    failed = divvy.submit(*QUIET, "--", "false")
    divvy.wait(failed)
    divvy.submit("--again", failed, "--begin", "now+2h")
    dependent = divvy.submit("-d", f"afterok:{failed}", *QUIET, "--", "true")
    assert divvy.show(dependent)["state"] == "pending"
    switch_to(divvy, OLD)
    assert [divvy.wait(job)["state"] for job in (stuck, dependent)] == ["failed", "cancelled"]


def test_the_release_reads_frozen_jobs(divvy, box):
    project = Project(divvy, box.folder / "project")
    project.commit({"base.yaml": "submitted"})
    ended, pending, held = (project.hold("--", "cat", "base.yaml") for _ in range(3))
    running = project.hold_script("touch ../running; until [ -e ../go ]; do sleep 0.1; done; cat base.yaml")
    plain = divvy.submit("--hold", "--", "echo", "plain")
    project.finish(ended)
    divvy.run("release", running)
    harness.until((box.folder / "running").exists, "the job runs")
    project.write({"base.yaml": "edited"})

    switch_to(divvy, OLD)
    divvy.run("backup", "create", box.folder / "copy.db")
    project.write({"../go": ""})
    outputs = {ended: "submitted", running: "submitted", pending: "edited" if BEFORE_0_6 else "submitted", plain: "plain\n"}
    for job, output in outputs.items():
        assert project.finish(job).endswith(output)
    assert divvy.run("history").stdout.count("completed") == len(outputs)

    switch_to(divvy, harness.PROGRAMS)
    assert project.finish(held) == project.finish(divvy.submit("--again", ended)) == "submitted"


def test_the_release_reads_jobs_that_rule_out_a_slice(box):
    divvy = box.divvy
    box.machine.up("a100-80gb")
    divvy.configure(CONFIG)
    divvy.start()
    ended, pending = (divvy.submit("--hold", "--gpus", "1", "--exact", *QUIET, "--", "true") for _ in range(2))
    divvy.run("release", ended)
    divvy.wait(ended)

    switch_to(divvy, OLD)
    divvy.run("backup", "create", box.folder / "copy.db")
    divvy.run("release", pending)
    assert divvy.wait(pending)["state"] == "completed"

    switch_to(divvy, harness.PROGRAMS)
    assert divvy.show(divvy.submit("--again", ended))["no_mig"]


@only_before_0_6
def test_the_released_daemon_refuses_to_freeze(divvy, box):
    project = Project(divvy, box.folder / "project")
    project.commit({"train.sh": "false", "jobs": "-- sh train.sh\n"})
    switch_to(divvy, OLD)
    divvy.client = harness.PROGRAMS / "divvy"
    divvy.run("submit", "--batch", "jobs", cwd=project.path)
    divvy.wait(1)
    for words in "-- sh train.sh", "--batch jobs", "--again 1", "--again 1 --failed", "--again 1 --sweep":
        done = divvy.run("submit", "--freeze", *words.split(), cwd=project.path, check=False)
        assert done.returncode != 0 and (BEFORE_0_5 or "too old for --freeze" in done.stderr)
    assert divvy.known_state(2) is None
