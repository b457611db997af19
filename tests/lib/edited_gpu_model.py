"""edited_gpu_model.py - a simulated machine whose GPU model file was edited."""
import json
import re

import harness


def start(box, mode, *words):
    box.machine.up(*words)
    box.divvy.configure(f"cards: {{default: {{pool: queue, mode: {mode}}}}}\n")
    return box.divvy.start()


def up_modified(box, board, replacements, *words):
    """Simulates an edited board, called `edited`, whose file only the simulator sees."""
    text = (harness.SOURCE / f"boards/{board}.yaml").read_text()
    for pattern, new in {"^board: .*": "board: edited", **replacements}.items():
        text, count = re.subn(pattern, new, text, flags=re.M)
        assert count, pattern
    (box.folder / "edited.yaml").write_text(text)
    box.machine.env["DIVVY_BOARDS"] = f"{box.folder}:{harness.SOURCE / 'boards'}"
    box.machine.up("edited", *words)
    del box.machine.env["DIVVY_BOARDS"]


UNKNOWN = {"^name: .*": "name: NVIDIA X900", "^pci_device: .*": "pci_device: 0x3FFE"}


def probe_slice(divvy, profile):
    return json.loads(divvy.run("run", "--slice", profile, "--", "divvy-probe", "--check", "--mem", "1G").stdout)
