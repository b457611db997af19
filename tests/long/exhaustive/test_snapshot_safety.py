"""A snapshot destroys no file and hides no data: not with git, after a power cut, or on a full disk."""
import os
import re
import shutil

import pytest

import harness
import loop_disk
from git_projects import git, repository, write
from harness import until

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not shutil.which("git"), reason="git is not here")]
SOURCES = {".gitignore": "outputs/\n*.out\n*.jpg\n", "train.sh": '. lib/model.sh; echo "accuracy $score"\n',
           "lib/model.sh": "score=0.5\n", "paper.tex": "A draft.\n"}


@pytest.fixture
def project(box):
    return repository(box.folder.resolve() / "work" / "my net", SOURCES)


@pytest.fixture
def disk():
    with loop_disk.mounted() as made:
        yield made


def start(divvy, box, project, script, option="--snapshot", name="go"):
    """Starts a job that runs the script and then waits. Returns the function that lets it complete."""
    job = divvy.submit(option, "--", "sh", "-ec", f'{script}; touch "$0.done"; until [ -e "$0" ]; do sleep 0.05; done',
                       box.folder / name, cwd=project)
    until((box.folder / f"{name}.done").exists, "the job has run its script")

    def finish():
        (box.folder / name).touch()
        divvy.run("wait", job)
    return finish


def run(divvy, project, script):
    divvy.run("submit", "--snapshot", "--wait", "--", "sh", "-ec", script, cwd=project)


def commit(project):
    git(project, "add", "-A")
    git(project, "commit", "--allow-empty", "-qm", "work")


def contents(project, names):
    return {name: (project / name).read_text() for name in names}


def only_snapshot(project):
    [manifest] = project.glob(".divvy-snapshots/*/manifest")
    return manifest.parent


@pytest.mark.parametrize("option", ["--snapshot", "--freeze"])
def test_a_commit_during_a_job_does_not_let_git_delete_its_results(divvy, box, project, option):
    finish = start(divvy, box, project, "mkdir outputs; echo weights >outputs/best.pt", option)
    until((project / "outputs/best.pt").exists, "the project shows the checkpoint")
    commit(project)
    finish()
    git(project, "reset", "--hard")
    assert (project / "outputs/best.pt").read_text() == "weights\n"


def test_no_repository_records_a_link_and_each_sees_the_results_afterwards(divvy, box, project):
    git(project, "submodule", "add", "-q", str(repository(box.folder / "library", {"lib.py": ""})), "module")
    commit(project)
    outer = repository(box.folder.resolve() / "outer", {".gitignore": "branch/\n"})
    tree = outer / "branch"
    git(project, "worktree", "add", "-q", str(tree))
    git(tree, "submodule", "update", "-q", "--init")
    write(project, {".git/info/exclude": "/mine"})
    shutil.rmtree(outer / ".git/info", ignore_errors=True)
    results = ["lib/runs", "module/runs", "../plots", "#lr[1]* \\ ", "two\nlines"]
    finish = start(divvy, box, tree, "; ".join(f"mkdir '{name}'; touch '{name}/model'" for name in results))
    until(lambda: all((tree / name).exists() for name in results), "the project shows the results")

    def new_files():
        return [git(top, "ls-files", "-z", "--others", "--exclude-standard").count("\0") for top in (tree, tree / "module", outer)]

    assert new_files() == [0, 0, 0]
    write(tree, {"paper.tex": "Another snapshot.\n"})
    run(divvy, tree, "true")
    assert new_files() == [0, 0, 0]
    finish()
    assert new_files() == [3, 1, 1]
    assert (project / ".git/info/exclude").read_text() == "/mine\n"


def test_git_records_the_contents_of_a_tracked_file_that_a_job_has_replaced(divvy, box, project):
    finish = start(divvy, box, project, "true")
    for version in "first", "second":
        divvy.run("run", "--chdir", only_snapshot(project) / "tree" / project.name, "--", "sh", "-c", f"echo {version} >new; mv new paper.tex")
        commit(project)
        assert git(project, "show", "HEAD:paper.tex") == f"{version}\n"
    finish()
    assert git(project, "status", "--porcelain") == ""
    assert (project / "paper.tex").stat().st_nlink == 1


def test_the_commands_of_the_manual_repair_committed_links(divvy, project):
    page = (harness.SOURCE / "docs/reference/snapshot-option.md").read_text()
    repair, history, remove = re.findall(r"```sh\n(.*?)```", page, re.S)

    def shell(script):
        return harness.run("bash", "-ec", script, cwd=project, env=divvy.env).stdout

    (project / "mine").symlink_to("/srv/data")
    commit(project)
    assert shell(repair + history) == ""
    run(divvy, project, "true")
    tree = only_snapshot(project) / "tree" / project.name
    links = {"data": f"/.{project}/data", "lib/run [1]": tree / "lib/run [1]", "outputs": tree / "outputs"}
    for name, target in links.items():
        (project / name).symlink_to(target)
    commit(project)
    for name in links:
        (project / name).unlink()
    results = {f"{name}/best.pt": "weights" for name in links}
    write(project, results)

    assert shell(history).splitlines()[1:] == [f"A\t{name}" for name in links]
    assert shell(repair).splitlines() == [f"remove '{name}'" for name in links]
    git(project, "commit", "-m", "repair")
    git(project, "reset", "--hard")
    shell(remove)
    assert contents(project, results) == results and not tree.exists()
    assert git(project, "ls-files", "mine") == "mine\n"


def test_a_new_version_that_its_owner_renames_during_the_sweep_is_kept(divvy, box, project):
    write(project, {"best.pt": "earlier"})
    finish = start(divvy, box, project, "true")
    run(divvy, project, "printf first >new; mv new best.pt")
    (project / "best.pt").rename(project / "good.pt")
    run(divvy, project, "printf second >best.pt")
    finish()
    assert {path.name: path.read_text() for path in project.glob("*.pt*")} == {"good.pt": "first", "best.pt": "second"}


def test_an_accepted_job_runs_its_code_after_a_power_cut(disk, divvy):
    project = repository(disk.top / "net", SOURCES)
    edited = {**SOURCES, "lib/model.sh": "score=0.9\n"}
    write(project, edited)
    disk.sync()
    job = divvy.submit("--snapshot", "--hold", "--", "sh", "train.sh", cwd=project)
    disk.cut_power()
    divvy.run("release", job)
    divvy.run("wait", job)
    assert contents(project, edited) == edited
    assert divvy.run("logs", job).stdout == "accuracy 0.9\n"
    assert git(project, "status", "--porcelain") == " M lib/model.sh\n"


@pytest.mark.parametrize("damage", ["emptied", "removed", "edited after a job", "emptied by a crash during a job"])
def test_a_damaged_copy_stops_the_jobs_and_replaces_nothing(divvy, project, damage):
    jobs = [divvy.submit("--snapshot", "--hold", "--", "sh", "train.sh", cwd=project) for _ in range(2)]
    snapshot = only_snapshot(project)
    tree = snapshot / "tree" / project.name
    copy, expected = tree / "lib/model.sh", dict(SOURCES)
    if damage == "removed":
        copy.unlink()
    elif damage == "edited after a job":
        run(divvy, project, "true")
        copy.write_text("score=0.1\n")
    else:
        os.truncate(copy, 0)
        os.truncate(snapshot.parent / ".gitignore", 0)
    if "crash" in damage:
        since = snapshot / "since"
        until(lambda: since.touch() or since.stat().st_mtime_ns > copy.stat().st_ctime_ns, "the job starts later")
        results = {"outputs/best.pt": "weights\n", "paper.tex": "A table.\n"}
        write(tree, results)
        expected.update(results)
    for job in jobs:
        divvy.run("release", job)
        assert divvy.run("wait", job, check=False).returncode
        assert "its copy of model.sh is not as submitted" in " ".join(divvy.run("show", job).stdout.split())
    assert contents(project, expected) == expected and not (project / "outputs").is_symlink()
    rerun = divvy.submit("--again", jobs[0], "--snapshot")
    divvy.run("wait", rerun)
    assert divvy.run("logs", rerun).stdout == "accuracy 0.5\n"
    assert ".divvy-snapshots" not in git(project, "status", "--porcelain")


def test_a_job_sees_all_its_data_on_a_nearly_full_disk(disk, divvy, box):
    images = {f"data/validation/{number:05}.jpg": "" for number in range(1000)}
    project = repository(disk.top / "image-classification", {**SOURCES, **images, "data/validation/labels.csv": ""})
    filler = disk.fill(free_bytes=512 << 10)
    job = divvy.submit("--snapshot", "--output", box.folder / "count", "--", "sh", "-c", "ls data/validation/*.jpg | wc -l", cwd=project)
    until(lambda: "No space left on device" in " ".join(divvy.run("why", job).stdout.split()), "the job waits for space")
    until(lambda: disk.free_bytes() > 256 << 10, "the space of the links is free again")
    filler.unlink()
    divvy.run("wait", job)
    assert (box.folder / "count").read_text() == "1000\n"


def test_a_job_is_queued_although_its_connection_was_closed_during_the_copy(divvy, box, project):
    write(box.folder, {"bin/git": f'#!/bin/sh\n[ -e "$0.slept" ] || {{ touch "$0.slept"; sleep 12; }}\nexec "{shutil.which("git")}" "$@"\n'})
    (box.folder / "bin/git").chmod(0o755)
    divvy.run("submit", "--snapshot", "--wait", "--", "true", cwd=project, env={"PATH": f"{box.folder}/bin:{divvy.env['PATH']}"})


def test_the_submission_names_the_links_and_the_successor(divvy, project):
    def said():
        return divvy.run("submit", "--snapshot", "--hold", "--", "true", cwd=project).stderr

    assert "will be links" not in said()
    write(project, {"outputs/1/best.pt": "", "lib/cats/1.jpg": "", "lib/__pycache__/a.pyc": "", "notes.txt": ""})
    for part in "will be links in the job: outputs/, lib/cats/\n", "deprecated", "cp -r, tar, find and rmtree", "use --freeze":
        assert part in said()
    write(project, {f"run{number}/model": "" for number in range(10)})
    assert "run8/ and 2 more\n" in said()
    assert "--snapshot" not in divvy.run("submit", "--help").stdout
    assert "--snapshot" in divvy.run("submit", "--help-all").stdout
