"""These tests use the nodes and clusters of tests/slurm."""

import sys

import public_copy

sys.path.insert(0, str(public_copy.CLONE / "tests/slurm"))

from slurm.conftest import node  # noqa: F401
