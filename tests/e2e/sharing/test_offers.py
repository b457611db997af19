"""Parts that another scheduler may give out at any moment are not cut away under it."""
import subprocess
import typing

import pytest

import harness
from harness import until


@pytest.fixture
def divvy(box: harness.Box, machine: harness.Machine) -> harness.Divvy:
    box.divvy.start()
    box.divvy.run("pool", "gpu0", "kubernetes")
    for profile in ("1g.10gb", "2g.20gb"):
        box.divvy.run("slice", "create", "--yes", "gpu0", profile)
    return box.divvy


def slices(divvy: harness.Divvy) -> dict[str, dict]:
    return {slice["profile"]: slice for slice in divvy.json("gpus")["cards"][0]["slices"]}


def offer(divvy: harness.Divvy, *parts: str, **more: typing.Any) -> int:
    return divvy.ask("POST", "/v1/offers", {"kind": "kubernetes", "parts": list(parts), **more})[0]


def destroy(divvy: harness.Divvy, profile: str) -> subprocess.Popen[str]:
    return subprocess.Popen([harness.PROGRAMS / "divvy", "slice", "destroy", slices(divvy)[profile]["address"]],
                            env=divvy.env, text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE)


def test_what_is_offered_goes_when_it_is_taken_back(divvy: harness.Divvy) -> None:
    small, large = (slices(divvy)[profile]["uuid"] for profile in ("1g.10gb", "2g.20gb"))
    assert offer(divvy, small, large) == 200
    order = destroy(divvy, "2g.20gb")
    until(lambda: slices(divvy)["2g.20gb"]["leaving"], "whoever offers it is told")
    assert not slices(divvy)["1g.10gb"]["leaving"]
    divvy.kill()
    divvy.start()
    assert slices(divvy)["2g.20gb"]["leaving"], "a divvyd that comes back knows it"
    assert offer(divvy, small) == 200
    until(lambda: "2g.20gb" not in slices(divvy), "now it goes")
    assert order.wait(harness.PATIENCE) == 0 and "1g.10gb" in slices(divvy)


def test_whoever_was_quicker_keeps_it(divvy: harness.Divvy) -> None:
    assert offer(divvy, slices(divvy)["2g.20gb"]["uuid"]) == 200
    order = destroy(divvy, "2g.20gb")
    until(lambda: slices(divvy)["2g.20gb"]["leaving"], "whoever offers it is told")
    holder = {"kind": "kubernetes", "id": "a/b", "name": "ml/train/main"}
    status, answer = divvy.ask("POST", "/v1/leases", {"holder": holder, "part": slices(divvy)["2g.20gb"]["address"]})
    assert status == 200, answer
    _, said = order.communicate(timeout=harness.PATIENCE)
    assert order.returncode != 0 and "ml/train/main" in said
    assert not slices(divvy)["2g.20gb"]["leaving"]


def test_an_offer_that_is_not_told_again_ends(divvy: harness.Divvy) -> None:
    assert offer(divvy, slices(divvy)["2g.20gb"]["uuid"], for_ms=300) == 200
    assert destroy(divvy, "2g.20gb").wait(harness.PATIENCE) == 0
    assert offer(divvy, "MIG-x", for_ms=0) == 400
