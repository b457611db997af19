"""frozen_projects.py - a git project whose jobs are submitted with --freeze and wait for edits."""
import pathlib

import pytest

import harness
from git_projects import repository, write


class Project:
    def __init__(self, divvy, path):
        self.divvy, self.path = divvy, path

    def commit(self, files):
        """Dates the files back, since a submission waits while a Python file is of this second."""
        repository(self.path, {".gitignore": "*.out\n__pycache__/\nignored/\n", **files})
        harness.run("touch", "-d", "1 hour ago", ".gitignore", *files, cwd=self.path)

    def write(self, files):
        write(self.path, files)

    def read(self, name):
        return (self.path / name).read_text()

    def shell(self, script):
        path = f"{harness.PROGRAMS}:{self.divvy.env['PATH']}"
        return harness.run("bash", "-ec", script, cwd=self.path, env={**self.divvy.env, "PATH": path}, check=False)

    def hold(self, *words, **more):
        return self.divvy.submit("--freeze", "--hold", *words, cwd=self.path, **more)

    def hold_script(self, script, **more):
        return self.hold("--", "bash", "-ec", script, **more)

    def finish(self, job):
        """Returns the output of the job, which must complete."""
        self.divvy.run("release", job, check=False)
        waited = self.divvy.run("wait", job, check=False)
        output = self.divvy.run("logs", job, check=False).stdout
        assert waited.returncode == 0, output + waited.stderr
        return output

    def advice(self, job):
        return self.divvy.run("wait", job).stderr

    def snapshot(self, job):
        return pathlib.Path(self.divvy.show(job)["freeze"])

    def remove(self, job):
        return self.shell(f"sh '{self.snapshot(job)}/remove'")


@pytest.fixture
def project(divvy, box):
    return Project(divvy, box.folder.resolve() / "work" / "my net")
