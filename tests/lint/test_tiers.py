"""No test is left out of every tier, which the check for missing reports would not see."""

import re

import harness

TESTS = harness.SOURCE / "tests"


def test_the_scripts_of_the_virtual_machine_define_each_function_once():
    """The script `guest` sources them all, so a second definition would break another scenario."""
    scripts = "".join(path.read_text() for path in (TESTS / "long/vm/machine").glob("guest*"))
    names = re.findall(r"^(\w+)\(\)", scripts, re.MULTILINE)
    assert names and {name for name in names if names.count(name) > 1} == set()
