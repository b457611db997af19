"""Programs are started by base/subprocess.h. Whoever makes a process in another way says why in his header."""
import re

import pytest

from source_tree import INCLUDE, ROOT

MAKES = re.compile(r"\b(?:v?fork|posix_spawnp?|clone|popen|system)\(|\bSYS_clone")


def explains(source):
    """Does a header that it includes from its own room speak of base/subprocess.h?"""
    names = [found[1] for found in map(INCLUDE.match, source.read_text().splitlines()) if found]
    headers = [ROOT / "src" / name for name in names if (ROOT / "src" / name).parent == source.parent]
    return any("base/subprocess.h" in re.sub("(?m)^#.*", "", header.read_text()) for header in headers)


def makers():
    return [source for source in sorted((ROOT / "src").rglob("*.c"))
            if MAKES.search(source.read_text()) and source != ROOT / "src/base/subprocess.c"]


def test_some_do():
    assert ROOT / "src/supervise/task_spawn.c" in makers()


@pytest.mark.parametrize("source", makers(), ids=lambda source: str(source.relative_to(ROOT)))
def test_who_makes_a_process_says_why(source):
    assert explains(source), f"{source.relative_to(ROOT)}: start it by base/subprocess.h, or say in its header why not"
