"""No test is left out of every tier, which the check for missing reports would not see."""

import os
import re

import pytest

import harness

TESTS = harness.SOURCE / "tests"


def test_each_file_of_tests_has_a_name_that_the_tiers_find():
    modules = [path for path in TESTS.rglob("*.py") if not path.name.startswith("test_")]
    assert [path for path in modules if re.search(r"^def test_", path.read_text(), re.MULTILINE)] == []


@pytest.mark.parametrize("directory, prefix", [("model", "model_"), ("fuzz", "fuzz_")])
def test_each_model_test_and_fuzzer_is_built(directory, prefix):
    listed = (TESTS / directory / "meson.build").read_text()
    names = [path.stem.removeprefix(prefix) for path in (TESTS / directory).glob(f"{prefix}*.c")]
    assert names and [name for name in names if not re.search(rf"'({name}':|{prefix}{name}\.c')", listed)] == []


def test_the_directory_of_nvidias_libraries_has_no_slow_test():
    """CI runs only quick tests on those libraries. Slow ones belong in tests/long/nvidia."""
    assert [path.name for path in (TESTS / "nvidia").glob("test_*.py") if "mark.slow" in path.read_text()] == []


def test_everything_long_is_in_a_stage_and_each_part_can_start():
    stages = TESTS / "long"
    assert [path.name for path in stages.iterdir() if not path.is_dir()] == []
    parts = [path for path in stages.glob("*/*") if path.is_file() and path.read_bytes().startswith(b"#!")]
    assert parts and [path for path in parts if not os.access(path, os.X_OK)] == []


def test_the_scripts_of_the_virtual_machine_define_each_function_once():
    """The script `guest` sources them all, so a second definition would break another scenario."""
    scripts = "".join(path.read_text() for path in (TESTS / "long/vm/machine").glob("guest*"))
    names = re.findall(r"^(\w+)\(\)", scripts, re.MULTILINE)
    assert names and {name for name in names if names.count(name) > 1} == set()
