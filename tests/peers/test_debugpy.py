"""The guide's recipe for debugpy."""

import re
import socket
import subprocess
import sys

import harness
import pytest


def accepts(port):
    with socket.socket() as editor:
        return editor.connect_ex(("127.0.0.1", port)) == 0


@pytest.mark.slow
def test_two_jobs_wait_for_their_editors_on_different_ports(box, divvy, ipykernel):
    guide = (harness.SOURCE / "docs/user/jobs.md").read_text()
    recipe = re.search(r"^divvy run .*debugpy.*$", guide, re.MULTILINE)[0].replace("python3", sys.executable)
    (box.folder / "train.py").touch()
    env = {**divvy.env, "PYTHONPATH": str(ipykernel)}
    ports, runs = [], []
    try:
        for _ in range(2):
            command = ["sh", "-c", f"exec {recipe}"]
            runs.append(
                subprocess.Popen(command, env=env, cwd=box.folder, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE)
            )
            ports.append(int(runs[-1].stdout.readline().split()[-1]))
            harness.until(lambda: accepts(ports[-1]), "debugpy listens on the printed port")
        assert ports[0] != ports[1] and [run.poll() for run in runs] == [None, None]
    finally:
        for run in runs:
            run.kill()
            run.wait()
            run.stdout.close()
