"""The results that the tests expect of Divvy's Slurm commands are those of a current Slurm."""
import re

import pytest

from current_slurm import CASES, PRELUDE
from node import Node


def test_slurm_gives_the_expected_results(node: Node) -> None:
    if int(re.findall(r"\d+", node.run("sbatch", "--version").stdout)[0]) < 26:
        pytest.skip("this needs Slurm 26.05 or later; tests/long/slurm/versions sid has it")
    results = {}
    for number, (name, (line, _)) in enumerate(CASES.items()):
        folder = node.out / str(number)
        folder.mkdir()
        results[name] = node.run("env", "-C", folder, "bash", "-c", PRELUDE + line, check=False, timeout=200).stdout
    assert results == {name: expected for name, (_, expected) in CASES.items()}
