"""The memory that a vGPU reserves for itself keeps no job away."""

import pytest

import harness

pytestmark = pytest.mark.slow


def serve(box, *machine, leak_mib=0):
    box.machine.up(*machine)
    if leak_mib:
        box.machine.sim("fault", "gpu0", f"leak:{leak_mib}")
    box.divvy.configure("cards: {default: {pool: queue}}\n")
    return box.divvy.start()


def runs_jobs_until_it_is_full(box, divvy, leak_mib):
    for _ in range(2):
        assert divvy.wait(divvy.submit("--gpus", 1, "--", "true"))["state"] == "completed"
    box.machine.sim("fault", "gpu0", f"leak:{leak_mib}")
    harness.until(lambda: divvy.json("health")["cards"][0]["cause"] == "memory", "divvyd has seen the memory")


def test_a_mig_backed_vgpu(box):
    """NVIDIA's manual shows this figure for an idle A100X-2-10C."""
    divvy = serve(box, "a100-40gb", "--vgpu", "guest:A100X-2-10C", leak_mib=1058)
    runs_jobs_until_it_is_full(box, divvy, 4000)


def test_a_vgpu_with_ecc_on_a_driver_that_counts_its_reserve_as_used(box):
    divvy = serve(box, "a2", "--vgpu", "guest:A2-16Q", "--driver", "470.256.02")
    runs_jobs_until_it_is_full(box, divvy, 8000)
