"""A GPU that hangs while a slice is created is quarantined until it answers."""
import harness

CONFIG = "cards: {default: {pool: queue, mode: auto}}\n"


def test_the_quarantine_ends_after_a_restart_of_divvyd(box):
    machine, divvy = box.machine.up("a100-80gb:1"), box.divvy

    def restart(fault: str, settings: str = "") -> None:
        divvy.kill()
        machine.sim("answer", "gpu0", "none")
        machine.sim("fault", "gpu0", fault)
        divvy.configure(CONFIG + settings)
        divvy.launch()

    def quarantine() -> str:
        return divvy.json("gpus")["cards"][0]["quarantine"] or ""
    divvy.configure(CONFIG)
    divvy.start()
    divvy.run("run", "--slice", "1g.10gb", "--", "true")
    machine.sim("answer", "gpu0", "nvmlDeviceCreateGpuInstanceWithPlacement=delay:60000")
    divvy.wait_state(divvy.submit("--slice", "2g.20gb", "--", "true"), "preparing")
    restart("hang", "driver_timeout: 2s\n")
    harness.until(lambda: "gpu0 is quarantined: cannot tell whether" in divvy.said(), "gpu0 is quarantined")
    harness.until(divvy.answers, "the quarantine is committed")
    assert quarantine()
    restart("none")
    harness.until(divvy.answers, "divvyd answers")
    harness.until(lambda: not quarantine(), "gpu0 returns to service", every=0.1)
    assert divvy.wait(divvy.submit("--slice", "2g.20gb", "--", "true"))["state"] == "completed"
