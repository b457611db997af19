"""Another program has enabled MIG while divvyd had the GPU open, so the change is pending."""

from clocks import Clock
from harness import until
from queries import look
from sim_client import nvml


def test_the_messages_agree_with_what_happens(box):
    box.machine.up("a100-80gb")
    clock = Clock(box)
    divvy = box.divvy.start()
    nvml(box, "mode", 0, 1)
    until(lambda: divvy.json("gpus")["cards"][0]["mig_pending"], "divvyd has seen it")
    assert "divvyd has the GPU open" in " ".join(divvy.run("doctor", check=False).stdout.split())
    clock.move(40)
    until(lambda: look(divvy)[0]["mig_stuck"], "divvyd no longer waits for a reset")
    divvy.run("pool", "all", "queue")
    for request in ("--gpus=1", "--slice=1g.10gb"):
        done = divvy.run("submit", request, "-o", "/dev/null", "--", "true")
        assert "cannot start" not in done.stderr
        assert divvy.wait(int(done.stdout))["state"] == "completed"
