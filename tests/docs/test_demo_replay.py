"""The comparison at the end of scripts/demo, on jobs whose schedule is easy to work out."""
import os
import re
import subprocess
import sys

import harness


def replay(slices: "list[str]") -> "subprocess.CompletedProcess[str]":
    """Each job ran for 10 seconds at 50% load."""
    history = "id,name,user,account,gpus,slice,gpu_mem,started,ended,limit\n" + "".join(
        f"{job},train,root,nlp,,{profile}:1,,2026-01-01T00:00:00.000000Z,2026-01-01T00:00:10.020000Z,60\n"
        for job, profile in enumerate(slices, 1))
    return subprocess.run([sys.executable, harness.SOURCE / "scripts/demo-replay", "train=50"], input=history,
                          text=True, capture_output=True, env={**os.environ, "PATH": str(harness.PROGRAMS)})


def test_slices_trade_wait_for_run_time() -> None:
    """40 GB do not fit the RTX 4090, so two of four jobs wait for a whole A100."""
    done = replay(["3g.40gb"] * 4)
    assert [re.findall(r"(\S+) min", line) for line in done.stdout.splitlines()[1:]] == [
        ["5.0", "10.0", "15.0"], ["0.0", "16.7", "16.7"], ["0.0", "10.0", "10.0"]], done.stderr


def test_a_job_that_never_starts_fails_the_comparison() -> None:
    done = replay(["3g.40gb", "7g.141gb"])
    assert done.returncode == 1 and "not comparable" in done.stderr
