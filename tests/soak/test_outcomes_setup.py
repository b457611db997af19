"""The short outcome soak after `divvy setup`. Each configuration has a file of its own, so that they run side by side."""
import pytest

from .outcomes.runner import short_soak


@pytest.mark.root
def test_users_get_their_outcomes():
    short_soak("setup")
