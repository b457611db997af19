"""docker_user.py - an ordinary user who runs jobs in Docker's containers, with the real daemon or a stand-in."""

import json
import os
import pathlib
import pwd
import shutil
import tempfile

import pytest

import harness
from harness import until

USER = pwd.getpwnam("games")  # a user that every Debian has
IMAGE = "divvy-test:1"


class User:
    """divvy as an ordinary user, in a home of his own that is closed to others."""

    def __init__(self, divvy, home):
        self.divvy, self.home = divvy, home
        self.folder = home / "work"
        self.folder.mkdir(parents=True)
        for path in (home, self.folder):
            shutil.chown(path, USER.pw_uid, USER.pw_uid)
        home.chmod(0o700)
        self.how = {"user": USER.pw_uid, "cwd": self.folder}

    def words(self, *words):
        return ["--container", IMAGE, "--container-runtime", "docker", *words]

    def run(self, *words, **more):
        return self.divvy.run("run", *self.words(*words), **{**self.how, **more})

    def submit(self, *words, **more):
        return self.divvy.submit(*self.words(*words), **{**self.how, **more})

    def tracked(self, job):
        """Of a job that has started; skips where nothing would hold it."""
        folder = self.divvy.root / f"var/lib/divvy/jobs/{job}.1/started"
        return json.loads(folder.read_text())

    def output(self, job):
        path = self.folder / f"divvy-{job}.out"
        return path.read_text() if path.exists() else ""


@pytest.fixture
def home():
    """Below a folder that only root can write, as /home is."""
    folder = pathlib.Path(tempfile.mkdtemp(prefix="dvh-", dir="/srv"))
    folder.chmod(0o755)
    yield folder / "games"
    shutil.rmtree(folder)


def no_cgroup_of(divvy, job):
    """In whatever hierarchy; they go moments after the end is told."""
    tree = f"/{divvy.cgroup_name}/{job}.1"
    until(lambda: not [path for path, _, _ in os.walk("/sys/fs/cgroup") if path.endswith(tree)], "its cgroups are gone")


def left(user, job):
    """What lives of the job anywhere: other Divvys on the machine have jobs of that number, too."""
    return set(harness.processes_with("DIVVY_ATTEMPT", f"{job}.1")) & set(user.divvy.processes())
