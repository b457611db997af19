"""container_image.py - a minimal container image, built from a static busybox."""
import shutil

import pytest

from harness import run


def static_busybox():
    program = shutil.which("busybox")
    linked = run("ldd", program, check=False) if program else None
    return program if linked and "not a dynamic executable" in linked.stdout + linked.stderr else None


def make_image(home):
    """A tar of one busybox."""
    program = static_busybox()
    if not program:
        pytest.skip("needs a static busybox (apt-get install busybox-static)")
    root = home / "image"
    (root / "bin").mkdir(parents=True)
    for folder in ("proc", "tmp", "dev", "sys"):
        (root / folder).mkdir()
    shutil.copy(program, root / "bin/busybox")
    for name in ("sh", "ls", "cat", "id", "sleep", "env", "pwd", "touch", "true", "grep"):
        (root / "bin" / name).symlink_to("busybox")
    run("tar", "-C", root, "-cf", home / "image.tar", ".")
    return home / "image.tar"
