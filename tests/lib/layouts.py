"""layouts.py - applies MIG layouts and inspects the result."""
import json
import os
import shutil
import subprocess

DIFFERS, INVALID, IMPOSSIBLE, BUSY, RESET, PARTIAL = range(10, 16)
LAB = """
cards:
  - card: gpu0
    slices: {1g.10gb: 2, 2g.20gb: 1, 3g.40gb: 1}
  - card: gpu1
    slices: [2g.20gb@0, 1c.3g.40gb@4.0, 1c.3g.40gb@4.1]
"""


def layout(box, word, text, *options, name="lab.yaml", check=True, **more):
    path = box.folder / name
    path.write_text(text)
    return box.divvy.run("layout", word, path, *options, check=check, **more)


def apply(box, text, *options, status=0, **more):
    done = layout(box, "apply", text, "--yes", *options, check=False, **more)
    assert done.returncode == status, done.stdout + done.stderr
    return done


def slices(box):
    """Addresses as divvy sees them, with their UUIDs."""
    return {piece["address"]: piece["uuid"]
            for card in box.divvy.json("gpus")["cards"] for piece in card["slices"] or ()}


def places(box):
    return sorted(slices(box))


def end(probe):
    probe.kill()
    probe.wait()


def opener(box, name, node):
    """A program of that name that has a device node open and computes nothing."""
    program = box.folder / name
    if not program.exists():
        shutil.copy("/bin/sleep", program)
    fd = os.open(box.machine.folder / "root/dev" / node, os.O_PATH)
    try:
        return subprocess.Popen([program, "120"], pass_fds=[fd])
    finally:
        os.close(fd)


def faults(box):
    return json.dumps(box.machine.status())


def modes(box):
    return [(card["mig_now"], card["mig_pending"]) for card in box.divvy.json("gpus")["cards"]]


def journal(box):
    path = box.divvy.root / "var/lib/divvy/apply.journal"
    try:
        return path.read_text().count("\n")
    except FileNotFoundError:
        return 0
