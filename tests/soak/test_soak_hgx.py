"""The short soak of `hgx`. Each server has a file of its own, so that they run side by side."""
import pytest

from .runner import short_soak


@pytest.mark.root
def test_hgx_keeps_every_invariant_under_every_fault(box):
    short_soak(box, "hgx")
