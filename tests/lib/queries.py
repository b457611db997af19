"""queries.py - shorthands for reading GPUs and leases from divvyd."""
import harness


def look(divvy: harness.Divvy) -> list:
    """The cards as they are now."""
    return divvy.ask("GET", "/v1/inventory?fresh=true")[1]["cards"]


def leases(divvy: harness.Divvy) -> list[dict]:
    return divvy.json("lease")["leases"]


def card(divvy, gpu):
    return divvy.json("gpus")["cards"][gpu]
