"""A Transformers Trainer with enable_jit_checkpoint and loader workers saves when its job is stopped."""
import pytest

import harness
from harness import until

CONFIG = """
cards:
  default: {pool: queue}
qos:
  urgent: {priority: 10, preempts: [spare]}
  spare: {preempt: cancel}
"""
IMPORT_SECONDS = 600


@pytest.mark.parametrize("way, state", [("cancel", "cancelled"), ("limit", "timeout"), ("preempt", "preempted")])
def test_it_saves_a_checkpoint(box, python_packages, way, state):
    box.machine.up("a100-80gb:1")
    divvy, log, script = box.divvy, box.folder / "log", box.folder / "job.sh"
    divvy.configure(CONFIG)
    divvy.start()
    until(lambda: divvy.json("status")["cards_queue"] == 1, "the GPU is known")
    script.write_text(f"""#!/bin/bash
unset PYTHONDONTWRITEBYTECODE
export PYTHONPATH='{python_packages}' HF_HUB_OFFLINE=1 CUDA_VISIBLE_DEVICES=
/usr/bin/python3 -S '{harness.SOURCE}/tests/frameworks/train_tiny_model.py'
echo finished
""")
    job = divvy.submit("--gpus", "1", "--qos", "spare", "-o", log, script, cwd=box.folder)
    until(lambda: log.exists() and any(word in log.read_text() for word in ("three steps", "finished")),
          "it trains", patience=IMPORT_SECONDS, every=0.5)
    assert "finished" not in log.read_text(), log.read_text()
    if way == "cancel":
        divvy.run("cancel", job)
    elif way == "limit":
        divvy.limit(job)
    else:
        divvy.submit("--gpus", "1", "--qos", "urgent", "-o", "/dev/null", "--", "true")
    assert divvy.wait(job, patience=2 * harness.PATIENCE)["state"] == state
    saved = {path.name for path in box.folder.glob("run/checkpoint-*/*")}
    assert {"model.safetensors", "optimizer.pt", "trainer_state.json"} <= saved, log.read_text()
    assert "checkpoint-is-incomplete.txt" not in saved
    assert "Traceback" not in log.read_text()
