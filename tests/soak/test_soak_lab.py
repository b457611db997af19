"""The short soak of `lab`. Each server has a file of its own, so that they run side by side."""
import pytest

from .runner import short_soak


@pytest.mark.root
def test_lab_keeps_every_invariant_under_every_fault(box):
    short_soak(box, "lab")
