"""examples/kueue-config.yaml knows the profiles of every GPU model."""

import harness
from kueue import shipped_configuration
from teams import profiles


def test_every_profile_counts_by_its_size():
    counted = {one["input"]: one["outputs"] for one in shipped_configuration()["resources"]["transformations"]}
    known = [item for board in harness.SOURCE.glob("boards/*.yaml") for item in profiles(board.stem).items()]
    assert set(counted) == {resource for resource, _ in known}
    for resource, profile in known:
        assert counted[resource]["divvy/mig-compute"] == profile["slices"]
        assert f"g.{counted[resource]['divvy/mig-memory'].removesuffix('Gi')}gb" in profile["name"]
