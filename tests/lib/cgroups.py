"""cgroups.py - removes the cgroups of a test."""
import errno

import harness


def remove(cgroup):
    """
    Kills its processes first. A search by environment misses some: a task has none of its own before
    exec, and a dying process releases it before it leaves its cgroup.
    """
    def removed():
        harness.kill_all(lambda: [pid for pid in map(int, (cgroup / "cgroup.procs").read_text().split()) if pid])
        try:
            cgroup.rmdir()
        except OSError as error:
            if error.errno != errno.EBUSY:
                raise
            return False
        return True
    harness.until(removed, f"its processes have left {cgroup}")
