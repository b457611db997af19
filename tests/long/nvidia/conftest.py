"""These tests use the modules of tests/nvidia."""

import sys

import public_copy

sys.path.insert(0, str(public_copy.CLONE / "tests/nvidia"))
