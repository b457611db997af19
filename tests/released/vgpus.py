"""vgpus.py - a vGPU host with time-sliced and MIG-backed vGPUs, as it is before a reboot and an upgrade.

`record` stores it in RELEASE/vgpus, and test_vgpus.py starts it with the current programs:

    divvy.db     the database
    gpus.json    the vGPUs, settings and instances that the driver had on each GPU
"""

import contextlib
import json
import shutil
import sqlite3

import harness
from vgpu_host import VgpuHost, driver_state, instances

GPUS = "rtx-pro-6000 a100-40gb a2 --driver 580.105.06"
EARLIER_BOOT = "00000000-0000-4000-8000-000000000000"


def gpus(machine):
    """In the form that JSON gives back."""
    found = [{**driver_state(machine, gpu), "instances": instances(machine, gpu)} for gpu in range(3)]
    return json.loads(json.dumps(found))


def record(target):
    shutil.rmtree(target, ignore_errors=True)
    target.mkdir()
    with harness.Box() as box:
        host = VgpuHost(box, GPUS)
        host.create("DC-2-48Q", "DC-1-24Q")
        host.create("A100X-3-20C", "A100X-1-5C:2", gpu=1)
        host.create("A2-8Q", "A2-4Q", gpu=2, heterogeneous=True, scheduler="equal-share")
        host.divvy.stop()
        (target / "gpus.json").write_text(json.dumps(gpus(box.machine), indent=1) + "\n")
        with contextlib.closing(sqlite3.connect(box.divvy.root / "var/lib/divvy/divvy.db", isolation_level=None)) as db:
            db.execute("UPDATE boots SET boot_id = ?", [EARLIER_BOOT])
            db.execute("VACUUM INTO ?", [str(target / "divvy.db")])
