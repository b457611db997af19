"""divvy submit --snapshot, and the note about changed files in jobs without it."""
import os
import shutil

import pytest

import harness
from git_projects import git, repository, write
from harness import until
from snapshot_projects import finish, project, remove, snapshots  # noqa: F401

pytestmark = pytest.mark.skipif(not shutil.which("git"), reason="git is not here")
NOBODY = 65534


@pytest.mark.smoke
def test_a_sweep_runs_the_submitted_files_and_its_results_reach_the_project(divvy, project):
    write(project, {"base.yaml": "submitted\n", "data/train.csv": "sample\n", "../shared/words": "beside\n",
                    "train.sh": 'mkdir -p runs/$1 ../plots; cat base.yaml data/train.csv ../shared/words >runs/$1/seen\n'
                                'echo $1 >>scores.csv; touch data/cache$1 ../plots/$1\n'})
    status = git(project, "status", "--porcelain")
    done = divvy.run("submit", "--snapshot", "--hold", "--param", "seed=1..3", "--", "sh", "train.sh", "{seed}", cwd=project)
    job = done.stdout.strip()
    [snapshot] = snapshots(project)
    assert f"sh '{snapshot}/remove'" in done.stderr
    assert git(project, "status", "--porcelain") == status
    assert "a job in the queue needs it" in remove(divvy, snapshot).stderr
    write(project, {"base.yaml": "edited\n", "train.sh": "exit 1\n"})
    assert "changed after" not in finish(divvy, job)

    assert remove(divvy, snapshot).returncode == 0 and not snapshots(project)
    for seed in "123":
        assert (project / "runs" / seed / "seen").read_text() == "submitted\nsample\nbeside\n"
        assert (project / f"data/cache{seed}").exists() and (project.parent / "plots" / seed).exists()
    assert sorted((project / "scores.csv").read_text().split()) == ["1", "2", "3"]
    assert (project / f"divvy-{job}_0.out").exists()
    assert (project / "base.yaml").read_text() == "edited\n"


@pytest.mark.root
def test_a_job_and_its_results_leave_only_files_of_its_owner(divvy, project):
    write(project, {"data/train.csv": "sample\n"})
    harness.run("chown", "-R", f"{NOBODY}:{NOBODY}", project.parent)
    finish(divvy, divvy.submit("--snapshot", "--hold", "--", "cp", "data/train.csv", "result", cwd=project,
                               user=NOBODY, env={"HOME": str(project)}))
    assert (project / "result").read_text() == "sample\n"
    assert {path.lstat().st_uid for path in project.rglob("*")} == {NOBODY}


def test_refusals_queue_and_copy_nothing(divvy, box, project):
    def refusal(folder, *words):
        done = divvy.run("submit", "--snapshot", *words, cwd=folder, check=False)
        assert done.returncode == 2
        return done.stderr

    assert "git cannot read a project" in refusal(box.folder, "--", "true")
    assert "--container" in refusal(project, "--container", "ubuntu", "--", "true")
    shards = {f"shards/{i}": "" for i in range(51)}
    repository(project, shards)
    for name in shards:
        os.truncate(project / name, 10 << 20)
    assert "510 MiB in 53 files" in refusal(project, "--", "true") and "'shards'" in refusal(project, "--", "true")
    assert not (project / ".divvy-snapshots").exists() and not divvy.json("queue")["jobs"]


def test_without_a_snapshot_a_job_names_the_files_that_changed(divvy, project):
    write(project, {"train.sh": "echo ran\n", "scores.csv": ""})
    command = ("--hold", "--", "sh", "train.sh", "--config=base.yaml", "scores.csv")
    assert finish(divvy, divvy.submit(*command, cwd=project)) == "ran\n"
    job = divvy.submit(*command, cwd=project)

    def edit():  # the time of a file lags behind the clock
        write(project, {"base.yaml": "edited\n", "scores.csv": "1\n"})
        return (project / "base.yaml").stat().st_mtime_ns // 1000 > divvy.show(job)["submit_wall_us"]

    until(edit, "the edit is later than the submission")
    assert finish(divvy, job) == ("divvy: base.yaml changed after this job was submitted, and the job uses the new "
                                  "version; --freeze runs scripts and settings as they were submitted\nran\n")
