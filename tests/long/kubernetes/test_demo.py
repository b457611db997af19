"""What scripts/demo-kubernetes shows."""
import os
import pathlib
import re
import sys

import pytest

import harness
from cluster import has_claims


@pytest.mark.skipif(not has_claims(), reason="tests/long/kubernetes starts this; DRA needs Kubernetes 1.34")
def test_a_pod_runs_on_a_slice_that_did_not_exist() -> None:
    said = harness.run(sys.executable, pathlib.Path(__file__).with_name("demo.py"), env=os.environ, timeout=300).stdout
    before, after = said.split("There is none yet:")
    assert "2g.20gb" not in before
    assert re.search(r"gpu\d/2g\.20gb@\d .* default/train", after)
    assert len(set(re.findall(r"nvidia-cap\d+", after))) == 2
