"""A job that has run waits if it cannot start again, and retries that fail at once back off."""

import shutil

import pytest

import clocks
import git_projects
import harness
from harness import until

# The first run fails when the test says so, and the second completes.
BODY = '[ "${DIVVY_ATTEMPT#*.}" = 1 ] || exit 0\n: >"$GO.begun"\nuntil [ -e "$GO" ]; do sleep 0.05; done\nexit 1\n'


def submit(box, *words, **more):
    job = box.divvy.submit("--retries", 1, "--env", f"GO={box.folder}/go", "-o", box.folder / "log", *words, **more)
    until((box.folder / "go.begun").exists, "its program has begun")  # The state precedes the exec.
    return job


def assert_it_waits_until_repaired(box, job, cause, repair):
    divvy = box.divvy
    evaluation = divvy.submit("-d", f"afterok:{job}", "--", "true")
    (box.folder / "go").touch()

    def has_failed_to_start():
        shown = divvy.show(job)
        assert shown["state"] not in harness.ENDED, shown["reason"]
        return shown["reason_code"] == "start_failed" and shown

    assert cause in until(has_failed_to_start, "it could not start")["reason"]
    repair()
    divvy.run("release", job, check=False)  # The next try may be under way.
    ended = divvy.wait(job)
    assert (ended["state"], ended["retried"]) == ("completed", 1)
    assert divvy.wait(evaluation)["state"] == "completed"


def test_an_edited_script(box, divvy):
    script, text = box.folder / "job.sh", f'#!/bin/bash\ncd "$(dirname "$0")"\n{BODY}'
    harness.write_program(script, text)
    job = submit(box, "job.sh")
    script.write_text(f"{text}# next: try a lower rate\n")
    assert_it_waits_until_repaired(box, job, "job.sh was changed", lambda: script.write_text(text))


@pytest.mark.parametrize("role", ["program", "interpreter"])
@pytest.mark.parametrize("damage", ["missing", "not executable"])
def test_a_program_that_cannot_be_run(box, divvy, role, damage):
    shell, aside = box.folder / "own-sh", box.folder / "aside"
    shutil.copy("/bin/sh", shell)
    harness.write_program(box.folder / "job.sh", f"#!{shell}\n{BODY}")
    job = submit(box, *(["job.sh"] if role == "interpreter" else ["--", shell, "-c", BODY]))
    shutil.copy(shell, aside)
    shell.unlink() if damage == "missing" else shell.chmod(0o644)
    assert_it_waits_until_repaired(box, job, "own-sh", lambda: aside.replace(shell))


@pytest.mark.parametrize("interpreter", ["bash", "python3"])
def test_a_renamed_script_of_an_interpreter(box, divvy, interpreter):
    script, aside = box.folder / "train", box.folder / "aside"
    script.write_text(BODY if interpreter == "bash" else f"import os, sys\nsys.exit(bool(os.system({BODY!r})))\n")
    job = submit(box, "--", interpreter, "train")
    script.rename(aside)
    assert_it_waits_until_repaired(box, job, "its script train is missing", lambda: aside.rename(script))


def test_a_frozen_script_may_be_renamed(box, divvy):
    project = git_projects.repository(box.folder / "project", {"train.sh": BODY})
    job = submit(box, "--freeze", "--", "sh", "train.sh", cwd=project)
    (project / "train.sh").rename(project / "aside")
    (box.folder / "go").touch()
    assert divvy.wait(job)["state"] == "completed"


@pytest.mark.parametrize("interpreter", [(), ("sh",)])
def test_a_program_or_script_that_was_never_there_fails(box, divvy, interpreter):
    harness.write_program(box.folder / "train", "#!/bin/sh\n")
    options = "--hold", "--array", "0-1%1", "--retries", 2, "--max-failures", 1
    job = divvy.submit(*options, "--", *interpreter, "./train")
    (box.folder / "train").unlink()
    divvy.run("release", job)
    failed = divvy.wait_state(f"{job}_0", "failed")
    assert (failed["retried"], failed.get("has_run", False)) == (2, bool(interpreter))
    assert divvy.show(f"{job}_1")["hold"]
    assert len(list(box.folder.glob("divvy-*.out"))) == 1


def test_a_frozen_copy_that_git_clean_has_deleted(box, divvy):
    project = git_projects.repository(box.folder / "project", {"train.sh": BODY})
    job = submit(box, "--freeze", "--", "sh", "train.sh", cwd=project)
    copies, saved = project / ".divvy-snapshots", box.folder / "saved"
    harness.run("cp", "-a", copies, saved)
    git_projects.git(project, "clean", "-fdx")

    def repair():
        until(lambda: "cancel the job and resubmit it" in (divvy.show(job)["reason"] or ""), "it has advice")
        shutil.rmtree(copies, ignore_errors=True)
        saved.rename(copies)

    assert_it_waits_until_repaired(box, job, f"frozen copy is damaged or missing: there is no {copies}/", repair)


def test_quick_failures_back_off_also_across_a_restart(box):
    clock = clocks.WallClock(box)
    box.machine.up("rtx4090")
    divvy = box.divvy.start()
    job = divvy.submit("--retries", 20, "--", "false")

    def delayed_after(runs):
        def is_delayed():
            shown = divvy.show(job)
            waits = "retry_delayed" in [clause["code"] for clause in shown["reason_facts"] or ()]
            if waits and shown["attempt"] < runs:
                divvy.run("release", job, check=False)  # The delay may have just ended.
            return waits and shown["attempt"] >= runs and shown

        return until(is_delayed, f"it waits after {runs} runs")

    before = delayed_after(12)
    assert before["attempt"] == 12 and f"divvy release {job}" in before["reason"]
    squeue = harness.run(harness.PROGRAMS / "srun" / "squeue", "-h", "-o", "%t %r", env=divvy.env)
    assert squeue.stdout == "PD BeginTime\n"
    divvy.kill()
    divvy.start().wait(divvy.submit("--", "true"))
    assert divvy.show(job)["reason_facts"] == before["reason_facts"]
    divvy.stop()
    clock.put_forward(601)
    divvy.start()
    until(lambda: divvy.show(job)["attempt"] == 13, "the delay has passed")
