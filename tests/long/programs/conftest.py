"""These tests have the programs and the browser of tests/peers too."""

from peers.conftest import *  # noqa: F401, F403
