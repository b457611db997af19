"""`divvy change --array %N` on a login node, with a mock scontrol that reports a result for each group of tasks."""
import os

import pytest

SQUEUE = """#!/usr/bin/python3
import sys
job = {"JobID": "7", "JobArrayID": "7_[2-5]", "State": "PENDING"}
columns = next(word for word in sys.argv if word.startswith("--Format=")).partition("=")[2].split(",")
print("".join(job.get(name, "") + separator for name, separator in (column.split(":0") for column in columns)))
"""
ENDED, DISABLED = "7_0: Job has already finished", "7_2-5: Requested operation is presently disabled"


@pytest.mark.parametrize("reply, status", [([ENDED], 0), ([ENDED, "7_2-5: No error"], 0),
                                           ([ENDED, DISABLED], 1), ([DISABLED, ENDED], 1), ([], 1)])
def test_only_ended_tasks_are_ignored(box, reply, status):
    scontrol = "#!/bin/sh\n" + "".join(f"echo '{line}' >&2\n" for line in reply) + "exit 1\n"
    for name, text in (("squeue", SQUEUE), ("scontrol", scontrol)):
        (box.folder / name).write_text(text)
        (box.folder / name).chmod(0o755)
    box.divvy.configure("cluster: slurm\n")
    done = box.divvy.run("change", 7, "--array", "%2", check=False, env={"PATH": f"{box.folder}:{os.environ['PATH']}"})
    assert (done.returncode, DISABLED in done.stderr) == (status, DISABLED in reply), done.stderr
