"""podman_user.py - fixtures for an ordinary user with a rootless podman and a busybox image."""
import os
import pathlib
import pwd
import shutil
import tempfile

import pytest

from container_image import make_image
from harness import run
from host import require

USER = "games"  # a user that every Debian has, without subordinate ids and without a home
IMAGE = "localhost/divvy-test"
OCI = ["--runtime", shutil.which("runc")] if shutil.which("runc") else []


class Podman:
    """The user's own podman, for making the image and for looking at what is left."""

    def __init__(self, home):
        self.who = pwd.getpwnam(USER)
        self.home = home
        self.env = {"HOME": str(home), "PATH": os.environ["PATH"], "LC_ALL": "C.UTF-8",
                    "TMPDIR": str(home)}

    def run(self, *words, check=True):
        """As harness.Divvy.run does: the group has the number of the user."""
        return run("setpriv", f"--reuid={self.who.pw_uid}", f"--regid={self.who.pw_uid}",
                   "--clear-groups", "podman", "--cgroup-manager=cgroupfs", *words, env=self.env,
                   check=check, cwd=self.home, timeout=120)

    def rest(self):
        """Ends the process that holds the namespaces of this user's podman."""
        self.run(*OCI, "system", "migrate")

    def containers(self):
        return self.run("ps", "--all", "--format", "{{.Names}}").stdout.split()


@pytest.fixture(scope="module")
def podman():
    """An ordinary user with a podman that works, and the image in its storage."""
    require("other users")
    if not shutil.which("podman"):
        pytest.skip("needs podman (apt-get install podman)")
    home = pathlib.Path(tempfile.mkdtemp(prefix="dvc-"))
    podman = Podman(home)
    image = make_image(home)
    run("chown", "-R", f"{podman.who.pw_uid}:{podman.who.pw_uid}", home)
    for words in [("import", image, IMAGE),
                  (*OCI, "run", "--rm", "--network=host", IMAGE, "true")]:
        done = podman.run(*words, check=False)
        if done.returncode:
            shutil.rmtree(home)
            pytest.skip(f"podman does not work here: {done.stderr.strip().splitlines()[-1]}")
    yield podman
    podman.rest()
    shutil.rmtree(home)


class User:
    """divvy as that user, in a folder of his own."""

    def __init__(self, divvy, podman):
        self.divvy, self.podman = divvy, podman
        self.folder = podman.home / divvy.root.parent.name
        self.folder.mkdir()
        shutil.chown(self.folder, podman.who.pw_uid, podman.who.pw_uid)
        self.how = {"user": podman.who.pw_uid, "cwd": self.folder, "env": podman.env}

    def run(self, *words, **more):
        return self.divvy.run("run", "--container", IMAGE, *words, **{**self.how, **more})

    def submit(self, *words):
        return self.divvy.submit("--container", IMAGE, *words, **self.how)


@pytest.fixture
def user(divvy, podman):
    return User(divvy, podman)
