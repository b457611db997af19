"""The commit and the modules of a frozen job whose project has moved on, and the notes about them."""

import re

import pytest

from frozen_projects import project  # noqa: F401
from git_projects import git
from harness import until

pytestmark = pytest.mark.slow
IMPORT_ALL = """import importlib, os
for name in sorted(os.listdir(os.path.dirname(__file__))):
    if not name.startswith("_"):
        importlib.import_module("models." + name.split(".")[0])
"""


def head(project):
    return git(project.path, "rev-parse", "--short=12", "HEAD").strip()


def commit(project):
    git(project.path, "commit", "--allow-empty", "-qam", "next")
    return head(project)


def said_to_be_read(project, job):
    return re.findall("saw the submitted version.*: (.*)", project.advice(job))


def test_the_submitted_commit_is_named_when_the_project_has_moved_on(divvy, project):
    project.commit({"train.sh": "echo first"})
    first, waiting = head(project), project.hold("--", "sh", "train.sh")
    second, same_files = commit(project), project.hold("--", "sh", "train.sh")
    project.finish(same_files)
    assert "commit" not in divvy.notes(same_files)

    project.write({"train.sh": "echo third"})
    commit(project)
    for job, submitted in (waiting, first), (divvy.submit("--again", same_files), second):
        assert project.finish(job) == "first\n"
        assert project.advice(job).count(submitted) == 1 and submitted in divvy.notes(job)


@pytest.mark.parametrize("at_start, at_end", [("later", "submitted"), ("submitted", "later")])
def test_a_commit_that_differs_only_at_one_end_of_the_job_is_noted(project, at_start, at_end):
    project.commit({"train.sh": "touch ../running; until [ -e ../go ]; do sleep 0.05; done"})
    job = project.hold("--", "sh", "train.sh")
    commits = {"submitted": head(project), "later": commit(project)}
    git(project.path, "checkout", "-q", commits[at_start])
    project.divvy.run("release", job)
    until((project.path / "../running").exists, "the job runs")
    git(project.path, "checkout", "-q", commits[at_end])
    project.write({"../go": ""})
    project.finish(job)
    assert commits["submitted"] in project.advice(job)


def test_a_worktree_has_its_own_commit(divvy, project):
    project.commit({"train.sh": "true"})
    main, submitted = project.path, head(project)
    project.path = main.with_name("trial")
    git(main, "worktree", "add", "--detach", project.path)
    stays, moves = (project.hold("--", "sh", "train.sh") for _ in range(2))
    git(main, "commit", "--allow-empty", "-qm", "elsewhere")
    project.finish(stays)
    commit(project)
    project.finish(moves)
    assert "commit" not in divvy.notes(stays) and submitted in project.advice(moves)


def test_a_module_that_has_become_a_package_stays_frozen(project):
    project.commit(
        {"model.py": "print('submitted')", "train.py": "import model, shutil; shutil.copytree('.', '../code')"}
    )
    job = project.hold("--", "python3", "train.py")
    project.shell("rm model.py; mkdir model; echo 'print(\"later\")' >model/__init__.py")
    assert project.finish(job) == "submitted\n"
    assert said_to_be_read(project, job) == ["model.py"] and "__init__" not in project.advice(job)
    assert project.read("../code/model.py") == "print('submitted')"


def test_only_a_file_that_was_read_is_said_to_be_read(project):
    unread = "listed.py", "tested.py", "tested.yaml"
    train = "import cached, os; os.listdir(); os.stat('tested.py'); os.stat('tested.yaml')"
    project.commit({"train.py": train, "cached.py": "print('submitted')", **dict.fromkeys(unread, "")})
    project.shell("unset PYTHONDONTWRITEBYTECODE; python3 train.py; test -d __pycache__").check_returncode()
    job = project.hold("--", "python3", "train.py")
    project.shell("rm listed.py; echo false | tee cached.py tested.*")
    assert project.finish(job) == "submitted\n"
    assert said_to_be_read(project, job) == ["cached.py"]
    assert f"did not open their copies after that: {', '.join(unread)}" in project.advice(job)


def test_a_new_module_that_fails_a_job_is_named(divvy, project):
    project.commit({"models/__init__.py": IMPORT_ALL, "base.py": ""})
    job = project.hold("--", "python3", "-c", "import models")
    pulled = dict.fromkeys(("models/new.py", "models/deep/__init__.py"), "from base import NEW")
    project.write({**pulled, "base.py": "NEW = 1", "plot.py": ""})
    divvy.run("release", job)
    done = divvy.run("wait", job, check=False)
    (named,) = re.findall("may have imported.*: (.*)", done.stderr)
    assert done.returncode == 1 and set(named.split(", ")) == set(pulled)
