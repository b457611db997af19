"""A GPU that falls off the bus while divvyd is down: the driver no longer lists it, and its XID has only a PCI address."""
import harness


def test_the_xid_is_recorded_and_stays_cleared(box):
    machine, divvy = box.machine.up("a100-80gb:2"), box.divvy

    def gpu1() -> dict:
        return next(card for card in divvy.ask("GET", "/v1/health")[1]["cards"] if card["gpu"] == 1)

    def xids() -> list[int]:
        return [event["number"] for event in gpu1()["events"]]
    divvy.configure("cards: {default: {pool: queue, mode: whole}}\n")
    divvy.start()
    divvy.kill()
    machine.sim("fault", "gpu1", "xid:79")
    divvy.start()
    harness.until(lambda: 79 in xids(), "the XID is recorded")

    machine.sim("reset", "gpu1")
    harness.until(lambda: divvy.run("pool", "gpu1", "queue") and gpu1()["state"] == "ok", "gpu1 returns", every=0.2)
    divvy.kill()
    divvy.start()
    machine.sim("fault", "gpu1", "xid:13")
    harness.until(lambda: 13 in xids(), "the kernel log has been read")
    assert gpu1()["takes_jobs"]
