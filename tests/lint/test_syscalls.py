"""System calls that the C library of old systems has no name for have a number in the source."""
import pathlib
import re

from source_tree import ROOT

NUMBERS = pathlib.Path("/usr/include/asm-generic/unistd.h")
LAST = 435  # clone3: what came after it, glibc 2.31 (Debian 11) does not know


def test_new_calls_have_a_number() -> None:
    new = {name for name, number in re.findall(r"^#define __NR_(\w+)\s+(\d+)", NUMBERS.read_text(), re.M)
           if int(number) > LAST}
    assert "openat2" in new
    used = {(path, name) for folder in ("src", "plugins") for path in (ROOT / folder).rglob("*.[ch]")
            for name in re.findall(r"\bSYS_(\w+)", path.read_text()) if name in new}
    assert used
    assert [f"{path}: SYS_{name}" for path, name in used if f"#ifndef SYS_{name}\n" not in path.read_text()] == []
