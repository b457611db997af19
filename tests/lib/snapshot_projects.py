"""snapshot_projects.py - a git project whose jobs are submitted with --snapshot."""

import pathlib

import pytest

import harness
from git_projects import repository

WAIT = 'while [ ! -e "$1" ]; do sleep 0.05; done\n'


@pytest.fixture
def project(box):
    return repository(box.folder.resolve() / "work" / "my net", {".gitignore": "data/\n*.out\n", "base.yaml": "old\n"})


def submit(divvy, folder, *words, **more):
    return divvy.submit("--snapshot", *words, cwd=folder, **more)


def finish(divvy, job):
    divvy.run("release", job, check=False)
    divvy.run("wait", job)
    return divvy.run("logs", job).stdout


def final_notes(divvy, job):
    assert "divvy: " not in finish(divvy, job)
    return divvy.notes(job)


def snapshots(project):
    return [path for path in (project / ".divvy-snapshots").iterdir() if path.is_dir()]


def remove(divvy, snapshot):
    path = f"{pathlib.Path(divvy.client).parent}:{divvy.env['PATH']}"
    return harness.run("sh", snapshot / "remove", env={**divvy.env, "PATH": path}, check=False)
