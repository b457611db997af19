"""An MPS daemon that a user starts serves that user's job, and disturbs no other."""

import contextlib
import pathlib
import socket
import subprocess
import sys

import pytest
from harness import until
from host import require
from private_tmp import private_tmp

VARIABLE = "CUDA_MPS_PIPE_DIRECTORY"
SHOW = ("sh", "-c", f"echo ${VARIABLE}")
ANNA, BEN = 54321, 54322
# NVIDIA's programs have a default directory, and the simulated ones have none.
WITH_DEFAULT = f'export {VARIABLE}=${{{VARIABLE}:-$PWD/nvidia-mps}} PATH="$DIVVY_SIM/root/usr/bin:$PATH"\n'
SIMULATIONS = f"""{WITH_DEFAULT}
nvidia-cuda-mps-control -f &
until echo get_server_list | nvidia-cuda-mps-control; do sleep 0.05; done
divvy-probe -q --seconds 0 && [ "$(echo get_server_list | nvidia-cuda-mps-control)" ] && echo ${VARIABLE} >new
mv new ready-$DIVVY_JOB_ID; exec divvy-probe -q --seconds 600
"""
LISTENER = """
import os, socket, sys, time
os.umask(0)
os.makedirs(sys.argv[1], exist_ok=True)
listener = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
listener.bind(sys.argv[1] + "/control")
listener.listen(100)
time.sleep(600)
"""


def start_simulations(box, divvy):
    job = divvy.submit("--gpus", "1", "--", "sh", "-c", SIMULATIONS)
    ready = box.folder / f"ready-{job}"
    until(ready.exists, "the job uses its own daemon")
    return job, pathlib.Path(ready.read_text().strip())


def test_a_jobs_daemon_disturbs_no_other_job(box, divvy):
    first, directory = start_simulations(box, divvy)
    divvy.run("run", "--gpus", "1", "--", "sh", "-c", WITH_DEFAULT + "divvy-probe -q --seconds 0")
    second, other = start_simulations(box, divvy)
    assert divvy.run("attach", "--no-pty", first, "--", *SHOW).stdout == f"{directory}\n"
    divvy.run("cancel", first, second)
    until(lambda: not directory.exists() and not other.exists(), "the directories are removed")


def test_only_a_directory_that_the_user_names_is_kept(divvy):
    def shown(*options, **env):
        return divvy.run("run", *options, "--", *SHOW, env=env).stdout.strip()

    own = shown("--gpus", "1")
    assert shown("--gpus", "1", **{VARIABLE: own}) not in ("", own)
    assert shown("--gpus", "1", **{VARIABLE: "/nowhere"}) == "/nowhere"
    assert shown() == shown(**{VARIABLE: own}) == ""


def test_each_slice_has_its_own_directory(box, divvy):
    script = box.folder / "job.sh"
    script.write_text(f"#!/bin/sh\n#SBATCH --gres=gpu:1g.10gb:2 -n2 -o out\nsrun printenv {VARIABLE}\n")
    assert divvy.wait(divvy.submit(script))["state"] == "completed"
    assert len({line for line in (box.folder / "out").read_text().split() if line.startswith("/tmp/")}) == 2


def is_listening(directory):
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as probe:
        return probe.connect_ex(str(directory / "control")) == 0


@pytest.mark.root
def test_a_daemon_of_root_or_of_the_user_outside_the_queue_stays_in_use(box, machine):
    require("mounts")
    divvy, default = box.divvy, box.folder / "tmp/nvidia-mps"
    divvy.under = private_tmp(box, "tmp")
    divvy.configure("cards: {default: {pool: queue}}\n")
    divvy.start()

    def uses_default(user):
        return divvy.run("run", "--gpus", "1", "--", *SHOW, user=user).stdout == "\n"

    @contextlib.contextmanager
    def daemon_of(user):
        with subprocess.Popen([sys.executable, "-c", LISTENER, default], user=user) as process:
            try:
                until(lambda: is_listening(default), "the daemon listens")
                yield
            finally:
                process.kill()

    with daemon_of(ANNA):
        assert uses_default(ANNA) and not uses_default(BEN)
    assert not uses_default(ANNA)  # only its socket is left
    (default / "control").unlink()
    with daemon_of(0):
        assert uses_default(BEN)
    (default / "control").unlink()
    divvy.submit("--gpus", "1", "--", sys.executable, "-c", LISTENER, "/tmp/nvidia-mps")
    until(lambda: is_listening(default), "root's job listens")
    assert not uses_default(BEN)
