"""One user needs no rules between users."""
import pytest

from harness import until


def submit(divvy, options):
    return divvy.submit(*options.split(), "-o", "/dev/null", "--", "sleep", "600")


@pytest.mark.slow
def test_an_existing_queue_runs_eight_eighths_at_once(box):
    box.machine.up("a100-80gb")
    box.divvy.run("start")
    box.divvy.run("stop")
    with open(box.divvy.root / "etc/divvy/divvy.yaml", "a") as config:
        config.write("dominant_charge: on\n")  # as earlier releases wrote it
    box.divvy.run("start")
    for job in [submit(box.divvy, "--gpus 1/8") for _ in range(8)]:
        box.divvy.wait_state(job, "running")


@pytest.mark.slow
@pytest.mark.parametrize("options", ["--gpus 1", "--gpu-mem 20G"])
def test_the_request_that_why_suggests_starts(box, options):
    box.machine.up("rtx4090")
    divvy = box.divvy
    divvy.run("start")
    divvy.wait_state(submit(divvy, "--gpu-mem 10G"), "running")
    job = submit(divvy, options)
    advice, = until(lambda: divvy.json("why", job)["sooner"], "why has advice")
    assert advice.startswith("--gpu-mem 13G")
    divvy.run("cancel", job)
    divvy.wait_state(submit(divvy, "--gpu-mem 13G"), "running")
    assert not divvy.json("why", submit(divvy, options))["sooner"]
