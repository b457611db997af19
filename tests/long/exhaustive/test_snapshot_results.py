"""The deprecated divvy submit --snapshot: results, conflicts and reruns. tests/e2e/jobs has its main scenario."""

import os
import re
import shutil
import signal
import sys

import pytest

import harness
from git_projects import git, repository, write
from harness import until
from snapshot_projects import WAIT, final_notes, finish, project, remove, snapshots, submit  # noqa: F401

pytestmark = pytest.mark.skipif(not shutil.which("git"), reason="git is not here")


@pytest.mark.parametrize("end", ["failure", "cancel", "killed supervisor"])
def test_results_are_visible_while_the_job_runs_and_survive_its_end(divvy, box, project, end):
    write(project, {"train.sh": "mkdir runs; echo $PPID >runs/parent; echo saved >runs/model\n" + WAIT + "exit 3\n"})
    job = submit(divvy, project, "--no-requeue", "--", "sh", "train.sh", box.folder / "go")
    until((project / "runs/model").exists, "the project shows the new directory")
    [snapshot] = snapshots(project)
    assert "a job is running" in remove(divvy, snapshot).stderr
    if end == "failure":
        (box.folder / "go").touch()
    elif end == "cancel":
        divvy.run("cancel", job)
    else:
        os.kill(int((project / "runs/parent").read_text()), signal.SIGKILL)
    until(lambda: remove(divvy, snapshot).returncode == 0, "the snapshot can be removed")
    assert (project / "runs/model").read_text() == "saved\n"
    (box.folder / "go").touch()


def test_results_that_a_crash_left_behind_block_removal_until_the_next_job(divvy, project):
    job = submit(divvy, project, "--", "true")
    finish(divvy, job)
    [snapshot] = snapshots(project)
    left = snapshot / "tree" / project.name / "runs"
    write(left, {"model": "saved\n"})
    (project / "runs").symlink_to(left)
    refused = remove(divvy, snapshot)
    assert refused.returncode == 1 and "runs/model" in refused.stderr
    (snapshot / "since").touch()
    assert f"divvy run --chdir '{snapshot}/tree' -- true" in remove(divvy, snapshot).stderr
    divvy.run("run", "--chdir", snapshot / "tree", "--", "true")
    divvy.wait(job + 1)
    assert remove(divvy, snapshot).returncode == 0
    assert (project / "runs/model").read_text() == "saved\n"


def test_a_job_replaces_files_as_usual_but_never_an_edit(divvy, project):
    repository(project, {"table.csv": "head\n", "notes.md": "first\n"})
    write(
        project,
        {
            "best.pt": "earlier\n",
            "runs/old": "kept\n",
            "train.sh": "echo row >>table.csv; echo job >>notes.md; echo better >new; mv new best.pt\n"
            "rm runs; mkdir runs; echo new >runs/new\n",
        },
    )
    job = submit(divvy, project, "--hold", "--", "sh", "train.sh")
    write(project, {"notes.md": "edited\n"})
    notes = final_notes(divvy, job)
    [snapshot] = snapshots(project)
    assert remove(divvy, snapshot).returncode == 0
    beside = f"notes.md.snapshot-{snapshot.name}"
    expected = {
        "table.csv": "head\nrow\n",
        "best.pt": "better\n",
        "notes.md": "edited\n",
        beside: "first\njob\n",
        "runs/old": "kept\n",
        "runs/new": "new\n",
    }
    assert {name: (project / name).read_text() for name in expected} == expected
    assert beside in notes


def test_a_job_that_renames_earlier_results_keeps_them(divvy, project):
    write(project, {"log": "second", "log.1": "first", "runs/model": "earlier", "best.pt": "good", "last.pt": "last"})
    job = submit(
        divvy,
        project,
        "--",
        "sh",
        "-ec",
        "mv log.1 log.2; mv log log.1; printf third >new; mv new log; mv runs runs.old; mkdir old\n"
        "mv best.pt old; printf better >new; mv new best.pt; cp -r last.pt backup.pt",
    )
    assert "backup.pt is only a link" in final_notes(divvy, job)
    assert remove(divvy, *snapshots(project)).returncode == 0
    expected = {
        "log": "third",
        "log.1": "second",
        "log.2": "first",
        "runs.old/model": "earlier",
        "old/best.pt": "good",
        "best.pt": "better",
        "last.pt": "last",
    }
    assert {name: (project / name).read_text() for name in expected} == expected
    assert not (project / "runs").exists()


def test_a_job_that_archives_earlier_results_keeps_them(divvy, project):
    earlier = ["best.pt", "last.pt", "far.pt", "runs/model", "out/step1/model"]
    write(
        project, {**{name: name for name in earlier}, "out/step1/config.json": "{}", "archive/a": "", "../store/a": ""}
    )
    finish(
        divvy,
        submit(
            divvy,
            project,
            "--",
            "sh",
            "-ec",
            "mv best.pt runs archive; mkdir -p old/may; mv last.pt old/may; mv far.pt ../store; mv out out.old\n"
            'mkdir -p runs out/step1; for name; do printf new >"$name"; done',
            "sh",
            *earlier,
        ),
    )
    assert remove(divvy, *snapshots(project)).returncode == 0
    archived = ["archive/best.pt", "old/may/last.pt", "../store/far.pt", "archive/runs/model", "out.old/step1/model"]
    assert [(project / name).read_text() for name in archived] == earlier
    assert {(project / name).read_text() for name in earlier} == {"new"}


def test_a_file_whose_link_was_moved_far_away_can_be_recovered(divvy, box, project):
    write(project, {"best.pt": "earlier"})
    notes = final_notes(
        divvy, submit(divvy, project, "--", "sh", "-c", 'mv best.pt "$0"; printf new >best.pt', box.folder)
    )
    [snapshot] = snapshots(project)
    assert f"only a link to {project}/best.pt was moved" in notes and f"{snapshot}/replaced" in notes
    assert (snapshot / "replaced" / project.name / "best.pt").read_text() == "earlier"


def test_a_result_that_its_owner_renames_during_the_sweep_is_kept(divvy, box, project):
    other = submit(divvy, project, "--", "sh", "-c", f'touch "$1.started"; {WAIT}', "sh", box.folder / "go")
    until((box.folder / "go.started").exists, "the job runs")
    train = ("--", "sh", "-c", "mkdir -p runs; printf $0 >runs/model")
    finish(divvy, submit(divvy, project, *train, "first"))
    (project / "runs").rename(project / "good")
    finish(divvy, submit(divvy, project, *train, "second"))
    (box.folder / "go").touch()
    assert finish(divvy, other) == ""
    assert remove(divvy, *snapshots(project)).returncode == 0
    assert [(project / name / "model").read_text() for name in ("good", "runs")] == ["first", "second"]


def test_successive_tasks_update_a_tracked_file_without_a_conflict(divvy, project):
    job = submit(
        divvy, project, "--array", "1-3%1", "--", "sh", "-c", "echo row | cat base.yaml - >new; mv new base.yaml"
    )
    finish(divvy, job)
    assert [path.read_text() for path in project.glob("base.yaml*")] == ["old\nrow\nrow\nrow\n"]


def test_the_task_after_a_conflict_does_not_replace_the_other_version(divvy, project):
    script = 'printf job >new; mv new score; [ $DIVVY_ARRAY_INDEX = 2 ] || { sleep 0.1; printf mine >"$REAL/score"; }'
    write(project, {"score": "earlier"})
    finish(divvy, submit(divvy, project, "--array", "1-2%1", "--", "sh", "-c", script, env={"REAL": str(project)}))
    assert (project / "score").read_text() == "mine"


def test_a_program_finds_the_data_in_a_directory_with_a_placeholder(divvy, project):
    repository(
        project,
        {
            "images/.gitkeep": "",
            "images/README.md": "",
            "images/raw/.gitignore": "*.png\n",
            "images/raw/cats/1.png": "",
        },
    )
    job = submit(
        divvy, project, "--", sys.executable, "-c", "import pathlib; print(*pathlib.Path('images').rglob('*.png'))"
    )
    assert finish(divvy, job) == "images/raw/cats/1.png\n"


def test_a_snapshot_is_kept_while_the_queue_cannot_be_read(divvy, box, project):
    job = submit(divvy, project, "--hold", "--", "cat", "base.yaml")
    [snapshot] = snapshots(project)
    refused = harness.run(
        "sh", snapshot / "remove", env={**divvy.env, "DIVVY_ROOT": str(box.folder / "none")}, check=False
    )
    assert refused.returncode == 1 and "the queue cannot be read" in refused.stderr
    assert finish(divvy, job) == "old\n"


def test_a_rerun_replaces_a_removed_snapshot_also_from_an_ignored_directory(divvy, project):
    (project / "data").mkdir()
    job = submit(divvy, project / "data", "--", "cat", "../base.yaml")
    finish(divvy, job)
    assert remove(divvy, *snapshots(project)).returncode == 0
    refused = divvy.run("submit", "--again", job, check=False)
    assert refused.returncode == 2 and "add --snapshot" in refused.stderr
    gate = divvy.submit("--hold", "--", "true")
    rerun = divvy.submit("--again", job, "--snapshot", "-d", f"afterok:{gate}")
    write(project, {"base.yaml": "edited\n"})
    finish(divvy, gate)
    assert finish(divvy, rerun) == "old\n"


def test_a_removed_file_does_not_return_while_the_job_runs(divvy, box, project):
    write(
        project,
        {
            "scores.csv": "old\n",
            "stale.pt": "",
            "train.sh": 'rm scores.csv stale.pt; touch "$1.started"\n' + WAIT + "echo new >>scores.csv\n",
        },
    )
    job = submit(divvy, project, "--", "sh", "train.sh", box.folder / "go")
    until((box.folder / "go.started").exists, "the job runs")
    finish(divvy, submit(divvy, project, "--", "true"))
    (box.folder / "go").touch()
    assert f"stays in the project, such as {project}/stale.pt" in final_notes(divvy, job)
    assert (project / "scores.csv").read_text() == "new\n"
    assert finish(divvy, submit(divvy, project, "--", "ls", "stale.pt")) == "stale.pt\n"


def test_a_dependent_job_reads_new_versions_while_the_snapshot_is_in_use(divvy, box, project):
    write(project, {"best.pt": "old\n", "wait.sh": 'touch "$1.started"\n' + WAIT})
    other = submit(divvy, project, "--", "sh", "wait.sh", box.folder / "go")
    until((box.folder / "go.started").exists, "the job runs")
    train = submit(divvy, project, "--", "sh", "-c", "echo better >new; mv new best.pt; echo tuned >base.yaml")
    test = divvy.submit("-d", f"afterok:{train}", "--", "cat", "best.pt", "base.yaml", cwd=project)
    assert finish(divvy, test).endswith("better\ntuned\n")
    (box.folder / "go").touch()
    assert finish(divvy, other) == ""
    assert remove(divvy, *snapshots(project)).returncode == 0
    assert [(project / name).read_text() for name in ("best.pt", "base.yaml")] == ["better\n", "tuned\n"]


def test_jobs_in_two_snapshots_keep_both_results_of_the_same_name(divvy, box, project):
    jobs = []
    for version in "ab":
        write(project, {"base.yaml": version})
        jobs.append(submit(divvy, project, "--", "sh", "-c", f'touch "$1.started"; {WAIT}', "sh", box.folder / version))
        until((box.folder / f"{version}.started").exists, "the job runs")
    for snapshot in snapshots(project):
        tree = snapshot / "tree" / project.name
        version = (tree / "base.yaml").read_text()
        write(box.folder, {"score": version})
        os.utime(box.folder / "score", (1, 1))
        os.replace(box.folder / "score", tree / "score")
    for version, job in zip("ab", jobs):
        (box.folder / version).touch()
        finish(divvy, job)
    assert [remove(divvy, snapshot).returncode for snapshot in snapshots(project)] == [0, 0]
    assert sorted(path.read_text() for path in project.glob("score*")) == ["a", "b"]


def test_jobs_see_earlier_results_and_a_rerun_keeps_the_snapshot(divvy, project):
    first = submit(divvy, project, "--hold", "--", "sh", "-c", "mkdir runs && cp base.yaml runs/model")
    assert submit(divvy, project, "--", "true") and len(snapshots(project)) == 1
    write(project, {"base.yaml": "new\n"})
    second = submit(divvy, project, "-d", f"afterok:{first}", "--", "cat", "runs/model", project / "base.yaml")
    write(project, {"base.yaml": "newest\n"})
    finish(divvy, first)
    assert finish(divvy, second) == "old\nnew\n"
    shutil.rmtree(project / "runs")
    assert "without later edits" in divvy.run("submit", "--again", first, "--wait").stderr
    assert (project / "runs/model").read_text() == "old\n"
    assert finish(divvy, divvy.submit("--again", second, "--snapshot")) == "old\nnewest\n"
    refused = divvy.run("submit", "--again", divvy.submit("--", "true"), "--snapshot", check=False)
    assert refused.returncode == 2 and "this job has none" in refused.stderr


def test_a_corrected_rerun_gives_its_restored_dependents_the_same_files(divvy, project):
    train = submit(divvy, project, "--hold", "--", "grep", "new", "base.yaml")
    test = submit(divvy, project, "-d", f"afterok:{train}", "--", "cat", "base.yaml")
    divvy.run("release", train)
    assert divvy.run("wait", train, test, check=False).returncode
    write(project, {"base.yaml": "still wrong\n"})
    assert divvy.run("submit", "--again", train, "--failed", "--snapshot", "--wait", check=False).returncode == 1
    until(lambda: not divvy.json("queue")["jobs"], "the dependent job is cancelled again")
    write(project, {"base.yaml": "new\n"})
    note = divvy.run("submit", "--again", train, "--failed", "--snapshot").stderr
    assert finish(divvy, re.search(r" as #(\d+)", note)[1]) == "new\n"


def test_absolute_paths_in_a_sweep_lead_to_the_copy_or_get_a_warning(divvy, box):
    project = repository(box.folder.resolve() / "net", {"base.yaml": "old\n"})
    job = submit(divvy, project, "--hold", "--param", "name=base", "--", "cat", project / "{name}.yaml")
    write(project, {"base.yaml": "edited\n"})
    assert finish(divvy, job) == "old\n"
    for words, warns in (
        (["--param", f"v={project}/base.yaml,x", "--", "cat", "{v}"], True),
        (["--", "sh", "-c", f"cd {project}; true"], True),
        (["--", "cat", project / "base.yaml"], False),
    ):
        said = divvy.run("submit", "--snapshot", "--hold", *words, cwd=project).stderr
        assert ("leads to your working copy" in said) == warns, words


def test_a_batch_file_and_a_script_in_a_subdirectory(divvy, project):
    write(project, {"tools/go.sh": '#!/bin/sh\ncat "$(dirname "$0")/../base.yaml"\n', "jobs": "cat base.yaml\n" * 2})
    jobs = divvy.json("submit", "--snapshot", "--hold", "--batch", "jobs", cwd=project)["ids"]
    jobs.append(submit(divvy, project / "tools", "--hold", "go.sh"))
    write(project, {"base.yaml": "edited\n", "tools/go.sh": "#!/bin/sh\nexit 1\n"})
    assert [finish(divvy, job) for job in jobs] == ["old\n"] * 3


def test_submodules_and_worktrees_are_copied_and_large_files_are_not(divvy, box, project):
    git(project, "submodule", "add", "-q", str(repository(box.folder / "library", {"lib.py": "library\n"})), "lib")
    write(project, {"weights.bin": "", "tiny.lfs": "old\n", ".gitattributes": "*.lfs filter=lfs\n"})
    repository(project, {})
    tree = project.parent / "branch"
    git(project, "worktree", "add", "-q", str(tree))
    git(tree, "submodule", "update", "-q", "--init")
    os.truncate(tree / "weights.bin", 11 << 20)
    done = divvy.run(
        "submit",
        "--snapshot",
        "--hold",
        "--",
        "sh",
        "-c",
        "cat lib/lib.py tiny.lfs; wc -c <weights.bin; git -C lib rev-parse --is-inside-work-tree",
        cwd=tree,
    )
    assert "are not copied, so jobs read them from the project: weights.bin" in done.stderr
    write(tree, {"lib/lib.py": "edited\n", "tiny.lfs": "new\n"})
    assert finish(divvy, done.stdout.strip()) == f"library\nnew\n{11 << 20}\ntrue\n"


@pytest.mark.parametrize("kind", ["path file", "finder", "PYTHONPATH"])
def test_python_imports_an_editable_package_from_the_snapshot(divvy, box, project, kind):
    write(project, {"src/net/__init__.py": "print('submitted')\n"})
    harness.run(sys.executable, "-m", "venv", "--without-pip", box.folder / "venv")
    [packages] = (box.folder / "venv").glob("lib/python3*/site-packages")
    write(
        packages,
        {
            "path file": {"net.pth": f"{project}/src\n"},
            "PYTHONPATH": {},
            "finder": {"__editable___net_1_finder.py": f"MAPPING: dict = {{'net': '{project}/src/net'}}\n"},
        }[kind],
    )
    job = submit(
        divvy,
        project,
        "--hold",
        "--",
        box.folder / "venv/bin/python",
        "-c",
        "import net",
        env={"PYTHONPATH": f"{project}/src"} if kind == "PYTHONPATH" else {},
    )
    write(project, {"src/net/__init__.py": "print('edited')\n"})
    assert finish(divvy, job) == "submitted\n"
    assert not (project / "src/net/__pycache__").exists()
