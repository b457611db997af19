"""These tests read the baselines with the modules of tests/released."""

import sys

import public_copy

sys.path.insert(0, str(public_copy.CLONE / "tests/released"))
