"""queries.py - shorthands for reading GPUs and leases from divvyd."""
import harness


def look(divvy: harness.Divvy) -> list:
    """The cards as they are now."""
    return divvy.ask("GET", "/v1/inventory?fresh=true")[1]["cards"]


def leases(divvy: harness.Divvy) -> list[dict]:
    return divvy.json("lease")["leases"]


def card(divvy, gpu):
    return divvy.json("gpus")["cards"][gpu]


def end_without_quiet_time(divvy, process):
    """Kills an unmanaged process. The reload frees its GPU at once, instead of 20 seconds later."""
    process.kill()
    process.wait()
    divvy.run("reload")
