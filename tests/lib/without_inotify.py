"""
without_inotify.py PROGRAM [WORD...] - runs it as if others had taken all inotify instances.

They are counted for each user, so a test that took them would take them from whatever else runs on
the machine. In a user namespace of its own the program has a limit of its own: none.

    subprocess.Popen([*without_inotify.words(), PLUGIN, "--verbose"])
"""
import ctypes
import os
import pathlib
import subprocess
import sys

CLONE_NEWUSER = 0x10000000


def words() -> "list[str]":
    """To be put before a program; the test is skipped where that cannot be."""
    import pytest
    before = [sys.executable, __file__]
    done = subprocess.run([*before, "true"], stderr=subprocess.PIPE, text=True, check=False)
    if done.returncode:
        pytest.skip(f"no user namespace here can have limits of its own: {done.stderr.strip().splitlines()[-1:]}")
    return before


def enter() -> None:
    """Everybody keeps his number; only a process outside can say so."""
    libc, here = ctypes.CDLL(None, use_errno=True), os.getpid()
    ready, go = os.pipe()
    outside = os.fork()
    if not outside:
        os.close(go)
        os.read(ready, 1)
        for name in ("uid_map", "gid_map"):
            pathlib.Path(f"/proc/{here}/{name}").write_text("0 0 4294967295")
        os._exit(0)
    if libc.unshare(CLONE_NEWUSER):
        sys.exit(os.strerror(ctypes.get_errno()))
    os.close(go)
    if os.waitpid(outside, 0)[1]:
        sys.exit("nobody may say who is who in it")
    os.close(ready)
    pathlib.Path("/proc/sys/user/max_inotify_instances").write_text("0")


if __name__ == "__main__":
    enter()
    os.execvp(sys.argv[1], sys.argv[1:])
