"""NVIDIA's NVML never finds a GPU that was away when its session began. Divvy uses the GPU again all the same."""

import pytest

import harness


@pytest.mark.parametrize("away, back", [("driver:none", "driver:nvidia"), ("lost", "none")])
def test_a_gpu_that_was_away_at_the_start_takes_jobs_when_it_is_back(box, away, back):
    divvy, machine = box.divvy, box.machine.up("h100-80gb-sxm:2")
    machine.sim("fault", "gpu1", away)
    divvy.configure("gpus: {default: {pool: queue, mode: auto}}\n")
    divvy.start()
    running = divvy.submit("--gpus", "1", "--", "sleep", "600")
    divvy.wait_state(running, "running")
    waiting = divvy.submit("--slice", "1g.10gb", "--", "divvy-probe")

    machine.sim("fault", "gpu1", back)
    ended = divvy.wait(waiting, 2 * harness.PATIENCE)
    assert (ended["state"], ended["place"][0]["card_uuid"]) == ("completed", machine.status()["cards"][1]["uuid"])
    assert divvy.show(running)["state"] == "running"
