"""loop_disk.py - a disk of the test's own, which can fill up or lose power."""
import contextlib
import os
import pathlib
import shutil
import subprocess
import tempfile

import pytest

import host

# How it is made, and how a copy of it is mounted beside it.
KINDS = {"ext4": ("loop", "mkfs.ext4", "-q", "-F", "-m", "0"),
         "ext4 without a journal": ("loop", "mkfs.ext4", "-q", "-F", "-O", "^has_journal"),
         "xfs": ("loop,nouuid", "mkfs.xfs", "-q", "-f")}
SBIN = f"{os.environ['PATH']}:/usr/sbin:/sbin"


class Disk:
    """A file system in a file. What the kernel has not written yet is not in a copy of that."""

    def __init__(self, folder, kind, mebibytes):
        self.options, *words = KINDS[kind]
        program = shutil.which(words[0], path=SBIN)
        if not program:
            pytest.skip(f"{words[0]} is not here")
        self.folder = folder
        self.image = folder / "disk"
        with open(self.image, "wb") as file:
            file.truncate(mebibytes << 20)
        subprocess.run([program, *words[1:], self.image], check=True, stdout=subprocess.DEVNULL)
        self.image.chmod(0o644)
        self.top = folder / "mounted"
        self.mounted = []
        self.mount(self.image, self.top)

    def mount(self, image, at):
        at.mkdir(exist_ok=True)
        done = subprocess.run(["mount", "-o", self.options, image, at], capture_output=True, text=True,
                              check=False)
        if done.returncode:
            pytest.skip(f"a file cannot be mounted here: {done.stderr.strip()}")
        self.mounted.append(at)

    def sync(self):
        subprocess.run(["sync", "-f", self.top], check=True)

    def after_cut(self, copy):
        """The top of what a machine finds that was cut off when the copy was made."""
        at = self.folder / f"found-{copy.name}"
        self.mount(copy, at)
        return at / "a"

    def cut_power(self):
        """Mounts in the same place what has reached the disk: the names of all files, but only flushed contents."""
        (self.top / "unflushed").write_text("lost")
        subprocess.run(["sync", self.top], check=True)  # commits the journal, as ext4 does every five seconds
        before, self.image = self.image, self.folder / f"{self.image.name}-cut"
        subprocess.run(["cp", "--sparse=always", before, self.image], check=True)
        self.end()
        self.mount(self.image, self.top)

    def free_bytes(self):
        self.sync()
        return shutil.disk_usage(self.top).free

    def fill(self, free_bytes):
        """Returns the file that takes the rest of the space."""
        with open(self.top / "filler", "wb") as file:
            os.posix_fallocate(file.fileno(), 0, self.free_bytes() - free_bytes)
        return self.top / "filler"

    def end(self):
        for at in reversed(self.mounted):
            subprocess.run(["umount", "--lazy", at], check=True)
        self.mounted.clear()


@contextlib.contextmanager
def mounted(kind="ext4", mebibytes=32):
    """Yields a Disk, or skips the test."""
    host.require("mounts")
    folder = pathlib.Path(tempfile.mkdtemp(prefix="dv-cut-"))
    folder.chmod(0o755)
    made = None
    try:
        made = Disk(folder, kind, mebibytes)
        yield made
    finally:
        if made:
            made.end()
        shutil.rmtree(folder)
