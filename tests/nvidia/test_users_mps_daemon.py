"""NVIDIA's control daemon, started by a user as NVIDIA's guides advise, beside another user's real libcuda."""

import os
import pathlib
import shutil
import subprocess
import sys

import harness
import pytest
from harness import SOURCE, until
from host import require
from private_tmp import private_tmp

CONTROL = pathlib.Path(os.environ.get("DIVVY_PEERS") or SOURCE / "build/peers", "bin/nvidia-cuda-mps-control")
ANNA, BEN = 54321, 54322

pytestmark = pytest.mark.root


def test_a_users_daemon_leaves_cuda_working_in_other_jobs(box):
    require("mounts")
    if not CONTROL.exists():
        pytest.skip("could not be downloaded: nvidia-cuda-mps: run scripts/fetch-peers")
    box.machine.up("h100-80gb-sxm:3")
    divvy, work = box.divvy, box.folder / "tmp"
    divvy.under = private_tmp(box, "tmp")
    divvy.configure("cards: {default: {pool: queue, mode: whole}}\n")
    divvy.start()
    control = shutil.copy(CONTROL, box.folder)
    os.chmod(control, 0o755)

    def cuda_in_job(*options):
        command = sys.executable, SOURCE / "tests/nvidia/cuda_devices.py", work
        return divvy.run("run", "--gpus", "1", *options, "--", *command, user=BEN, check=False)

    for user in ANNA, BEN:
        script = f"'{control}' -d && echo get_server_list | '{control}' && touch ready-{user} && sleep 600"
        divvy.submit("--gpus", "1", "--", "sh", "-c", script, user=user, cwd=work)
        until((work / f"ready-{user}").exists, "the job has its own daemon")
    assert cuda_in_job().returncode == 0

    default = work / "nvidia-mps"
    env = {"CUDA_MPS_PIPE_DIRECTORY": str(default)}
    with subprocess.Popen([control, "-f"], env=env, user=ANNA, stdout=subprocess.DEVNULL) as outside:
        try:
            until(
                lambda: (
                    harness.run(control, env=env, stdin=None, input="get_server_list\n", check=False).returncode == 0
                ),
                "the daemon in a shell answers",
            )
            assert cuda_in_job().returncode == 0
            assert "CUDA error 805" in cuda_in_job("--env", "CUDA_MPS_PIPE_DIRECTORY=/tmp/nvidia-mps").stderr
        finally:
            outside.kill()
