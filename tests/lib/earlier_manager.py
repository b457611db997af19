"""earlier_manager.py - a node as NVIDIA's MIG Manager leaves it."""

import harness


def leave_slices(box: harness.Box, *profiles: str) -> None:
    """Call it before divvyd starts. With another root, the command represents any other program."""
    for profile in profiles:
        box.divvy.run("slice", "create", "--yes", "gpu0", profile, env={"DIVVY_ROOT": str(box.folder / "earlier")})


def slices(box: harness.Box) -> dict[str, str]:
    """The UUID of each slice of gpu0, by address."""
    return {one["address"]: one["uuid"] for one in box.divvy.json("gpus")["cards"][0]["slices"] or []}
