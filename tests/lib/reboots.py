"""reboots.py - reboots a kill_world.World: its processes die, /run is emptied and the boot ID changes."""
import os
import pathlib
import shutil
import signal
import uuid

import cgroups
import harness
import invariants
from host import require


def kill(pid):
    try:
        os.kill(pid, signal.SIGKILL)
    except ProcessLookupError:
        pass
    return pid


def halted(pid):
    """Stops it, and tells whether it does nothing any more: what sleeps does not wake."""
    try:
        os.kill(pid, signal.SIGSTOP)
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "R"
    except (ProcessLookupError, FileNotFoundError):
        return True


class Boots:
    """A kernel that says another boot id at each boot(): the processes die, the disk stays."""

    def __init__(self, w):
        require("mounts")
        self.w = w
        self.file = w.box.folder / "boot_id"
        self.new_id()
        w.divvy.under = ["unshare", "--mount", "sh", "-c",
                         'mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"', self.file]

    def new_id(self):
        self.file.write_text(f"{uuid.uuid4()}\n")

    def boot(self):
        w = self.w
        # Nobody may see another die: a supervisor whose client is gone cancels the job.
        harness.until(lambda: all([halted(pid) for pid in w.divvy.processes()]), "everything stands still")
        harness.until(lambda: not [kill(pid) for pid in w.divvy.processes()], "everything is dead")
        w.divvy.daemon.wait()
        for folder in invariants.cgroups(w):
            cgroups.remove(folder)
        w.box.machine.sim("reboot", "--kill")
        shutil.rmtree(w.divvy.root / "run")
        self.new_id()
