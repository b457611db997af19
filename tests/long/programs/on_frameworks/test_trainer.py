"""Transformers and Lightning save a checkpoint when their job is stopped, also below launchers. They run on the CPU."""
import shutil
import zipfile

import pytest

import harness
from harness import until

CONFIG = """
kill_wait: 3m  # for a busy host
cards:
  default: {pool: queue}
qos:
  urgent: {priority: 10, preempts: [spare]}
  spare: {preempt: cancel}
"""
PATIENCE_SECONDS = 600
STATES = {"cancel": "cancelled", "limit": "timeout", "preempt": "preempted"}
# The argument is the number of loader workers. torchrun ends them at SIGTERM, also without Divvy, and Accelerate can too.
COMMANDS = {
    "python": "python train.py 2",
    "tee": "python train.py 2 2>&1 | tee copy",
    "uv": "uv run --offline --no-project --no-cache python train.py 2",
    "conda": 'conda run --prefix "$prefix" python train.py 2',
    "torchrun": "torchrun --master-addr 127.0.0.1 --master-port $MASTER_PORT train.py 0",
    "accelerate": "accelerate launch --cpu train.py 0",
}


def train_and_stop(box, prefix, program, command, way):
    """Returns the job's output."""
    box.machine.up("a100-80gb:1")
    divvy, log, script = box.divvy, box.folder / "log", box.folder / "job.sh"
    divvy.configure(CONFIG)
    divvy.start()
    until(lambda: divvy.json("status")["cards_queue"] == 1, "the GPU is known")
    shutil.copy(harness.SOURCE / "tests/long/programs/on_frameworks" / program, box.folder / "train.py")
    script.write_text(f"""#!/bin/bash
unset PYTHONDONTWRITEBYTECODE
prefix='{prefix}'
export PATH="$prefix/bin:$PATH" HF_HUB_OFFLINE=1 CUDA_VISIBLE_DEVICES= OMP_NUM_THREADS=1 GLOO_SOCKET_IFNAME=lo
{command}
touch finished
""")
    job = divvy.submit("--gpus", "1", "--qos", "spare", "-o", log, script, cwd=box.folder)
    until(lambda: any((box.folder / name).exists() for name in ("training", "finished")),
          "it trains", patience=PATIENCE_SECONDS, every=0.5)
    assert not (box.folder / "finished").exists(), log.read_text()
    if way == "cancel":
        divvy.run("cancel", job)
    elif way == "limit":
        divvy.limit(job)
    else:
        divvy.submit("--gpus", "1", "--qos", "urgent", "-o", "/dev/null", "--", "true")
    assert divvy.wait(job, patience=PATIENCE_SECONDS)["state"] == STATES[way]
    return log.read_text()


@pytest.mark.parametrize("launcher, way", [*((name, way) for way in ("cancel", "limit") for name in COMMANDS),
                                           ("python", "preempt")])
def test_transformers_saves_a_checkpoint(box, cpu_training, launcher, way):
    output = train_and_stop(box, cpu_training, "train_tiny_model.py", COMMANDS[launcher], way)
    saved = {path.name for path in box.folder.glob("run/checkpoint-*/*")}
    assert {"model.safetensors", "optimizer.pt", "trainer_state.json"} <= saved, output
    assert "checkpoint-is-incomplete.txt" not in saved
    if launcher != "torchrun":  # which reports the signal as an exception
        assert "Traceback" not in output


@pytest.mark.parametrize("way", ["cancel", "limit"] * 10)  # a second signal would do harm only at some moments
def test_lightning_saves_with_two_ranks(box, cpu_training, way):
    output = train_and_stop(box, cpu_training, "train_two_ranks.py", "python train.py", way)
    assert zipfile.is_zipfile(box.folder / "last.ckpt"), output
