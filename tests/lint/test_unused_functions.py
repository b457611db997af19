"""Every external function of src/ and plugins/ has a user. The compiler checks the static ones.

The object files show what each file defines and what it needs. A file that has no object here,
such as a test or an optional program, counts as a user of every name in its source.
"""
import json
import os
import pathlib
import re

import pytest

from source_tree import BUILD, ROOT, symbols

# Functions that no program calls, and why they cannot be in tests/.
FOR_TESTS = {
    "layout_parse": "the file parser, on text",
    "mig_hooks_parse": "the same",
    "sched_bytes": "reads private state",
    "sched_set_policy": "changes private state",
    "sched_set_weight": "the same",
}
COMMENT_OR_STRING = re.compile(r'/\*.*?\*/|\'(?:\\.|[^\'\\])\'|"(?:\\.|[^"\\\n])*"', re.DOTALL)


def names(source: pathlib.Path) -> "list[str]":
    """The identifiers of a C file. AUTO(x) calls x_done."""
    code = COMMENT_OR_STRING.sub(" ", source.read_text())
    return re.findall(r"\w+", re.sub(r"\bAUTO\((\w+)\)", r"\1_done", code))


def sources(*patterns: str) -> "set[pathlib.Path]":
    return {path for pattern in patterns for path in ROOT.glob(pattern)}


@pytest.fixture(scope="module")
def unneeded() -> "dict[str, pathlib.Path]":
    """The functions that no other file of the product needs and no library exports, with their files."""
    product = sources("src/**/*.c", "plugins/**/*.c")
    compiled = {BUILD / entry["output"]: pathlib.Path(os.path.normpath(BUILD / entry["file"]))
                for entry in json.loads((BUILD / "compile_commands.json").read_text())
                if entry["output"].startswith(("src/", "plugins/"))}
    objects = [path for path, source in compiled.items() if source in product and path.exists()]
    assert len(objects) > 500, f"no build in {BUILD}"
    libraries = [path for top in ("src", "plugins") for path in (BUILD / top).glob("**/*.so*")
                 if re.search(r"\.so[.\d]*$", path.name) and path.is_file()]
    exported = set().union(*symbols(libraries, "--dynamic", "--defined-only").values())
    exported = {name.partition("@")[0] for name in exported}
    needed = {"main"}.union(exported, (f"body_{name}" for name in exported),  # see src/sim/lib
                            *symbols(objects, "--undefined-only").values(),
                            *map(names, product - {compiled[path] for path in objects}))
    return {name: compiled[path] for path, defined in symbols(objects, "--defined-only", "--extern-only").items()
            for name in defined - needed if re.search(rf"\b{re.escape(name)}\(", compiled[path].read_text())}


def test_a_function_for_one_file_is_static(unneeded: "dict[str, pathlib.Path]") -> None:
    tests = "".join(path.read_text() for path in sources("tests/**/*.[ch]", "bench/*.c"))
    tested = {*re.findall(r"\w+", tests), *(f"{name}_done" for name in re.findall(r"\bAUTO\((\w+)\)", tests))}
    assert sorted(set(unneeded) - tested) == [], "remove these functions, or make them static"


def test_no_function_is_only_tested(unneeded: "dict[str, pathlib.Path]") -> None:
    uncalled = [name for name, source in unneeded.items() if names(source).count(name) == 1]
    assert sorted(uncalled) == sorted(FOR_TESTS)
