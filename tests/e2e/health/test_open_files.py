"""Looking for the processes that have a GPU open asks no file server, since that may be down."""

import os
import subprocess

import pytest

import failing_mounts
import host


@pytest.mark.root
@host.needs("FUSE mounts")
def test_a_users_nvidia_library_is_not_looked_up(box):
    box.machine.up("rtx4090")
    box.machine.sim("fault", "gpu0", "leak:20000")
    library, askers = box.folder / "libnvidia-example.so", set()
    with failing_mounts.watched(library, lambda pid: askers.add(os.path.realpath(f"/proc/{pid}/cwd"))):
        file = os.open(library, os.O_PATH)
        with subprocess.Popen(["cat"], stdin=subprocess.PIPE, pass_fds=[file]):
            os.close(file)
            assert box.divvy.run("doctor", check=False, cwd=box.folder).stdout
            os.stat(library)
    assert os.getcwd() in askers and os.path.realpath(box.folder) not in askers
