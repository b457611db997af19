"""GET /metrics: what Prometheus is told, from what divvyd knows already."""
import os
import pwd
import subprocess

import pytest

import harness
from prometheus_text import scrape, value


@pytest.mark.smoke
def test_it_says_who_has_what_what_is_free_and_who_waits(divvy):
    first = divvy.submit("--slice", "3g.40gb", "--time", "10m", "--output", "/dev/null",
                         "--", "sleep", "600")
    divvy.wait_state(first, "running")
    held = divvy.show(first)["place"][0]
    page = scrape(divvy)
    assert value(page, "divvy_driver_up") == 1
    assert value(page, "divvy_holder_info", UUID=held["card_uuid"], GPU_I_ID=str(held["gi"]),
                 profile="3g.40gb", job_id=str(first), holder="job") == 1
    assert value(page, "divvy_jobs", state="running") == 1
    idle = harness.until(lambda: scrape(divvy).get("divvy_idle_seconds"), "it does nothing with its slice")
    assert [labels["GPU_I_ID"] for labels, _ in idle] == [str(held["gi"])]
    assert value(page, "divvy_card_changes_total", change="create", result="done") == 1
    cards = divvy.json("profiles")["cards"]
    for profile in cards[0]["free"]:
        assert value(page, "divvy_free", profile=profile) == \
            sum(card["free"][profile] for card in cards), "as divvy profiles counts them"
        assert value(page, "divvy_next_free_seconds", profile=profile) == 0
    waits = divvy.submit("--gpus", "2", "--time", "1h", "--output", "/dev/null", "--", "true")
    divvy.wait_state(waits, "pending")
    page = scrape(divvy)
    assert value(page, "divvy_jobs", state="pending") == 1
    assert value(page, "divvy_free", profile="whole") == 0, "both are promised to one who waits"
    assert 3600 < value(page, "divvy_next_free_seconds", profile="whole") <= 4200


@pytest.mark.slow
def test_it_answers_while_the_driver_hangs(box, machine):
    box.divvy.configure("driver_timeout: 1s\ncards: {default: {pool: queue, mode: auto}}\n")
    box.divvy.start()
    harness.until(lambda: "divvy_card_info" in scrape(box.divvy), "the cards are seen")
    machine.sim("fault", "gpu0", "hang")
    page = harness.until(lambda: (lambda p: "divvy_card_closed" in p and p)(scrape(box.divvy)),
                         "it is told that a card does not answer")
    assert value(page, "divvy_card_closed", gpu="0", reason="health") == 1
    assert len(page["divvy_card_info"]) == 2, "what was known of it is told still"


def test_it_takes_no_parameters(divvy):
    status, answer = divvy.ask("GET", "/metrics?job=1")
    assert status == 400 and "job" in answer["error"]["message"]


@pytest.mark.slow
def test_the_names_of_dcgm_exporter_are_there_when_asked_for(box):
    """What its own dashboard asks for, on a card without slices and one with them."""
    box.machine.up("h100-80gb-sxm:2")
    box.divvy.configure("dcgm_names: on\nmode_hold: 0s\ncards: {default: {pool: queue, mode: auto}}\n")
    divvy = box.divvy.start()
    job = divvy.submit("--slice", "3g.40gb", "--output", "/dev/null", "--", "divvy-probe", "--load", "60", "--seconds", "600")
    divvy.wait_state(job, "running")
    gi = str(divvy.show(job)["place"][0]["gi"])
    page = harness.until(lambda: (lambda p: len(p.get("DCGM_FI_PROF_PIPE_TENSOR_ACTIVE", ())) == 2 and p)(scrape(divvy)),
                         "the slice and the other card have been looked at twice")
    (whole,) = {labels["gpu"] for labels, _ in page["DCGM_FI_DEV_GPU_UTIL"]}
    cut = "1" if whole == "0" else "0"
    for name in ("GPU_TEMP", "POWER_USAGE", "SM_CLOCK"):
        assert sorted(labels["gpu"] for labels, _ in page[f"DCGM_FI_DEV_{name}"]) == ["0", "1"], "once a card"
    assert value(page, "DCGM_FI_DEV_FB_USED", gpu=whole) >= 0
    assert value(page, "DCGM_FI_DEV_FB_TOTAL", gpu=cut, GPU_I_ID=gi, GPU_I_PROFILE="3g.40gb", hpc_job=str(job)) > 30000
    assert value(page, "DCGM_FI_PROF_GR_ENGINE_ACTIVE", gpu=cut, GPU_I_ID=gi) > 0


def test_on_ampere_it_is_said_what_is_missing(divvy):
    assert not [name for name in scrape(divvy) if name.startswith("DCGM")]
    assert "DCGM_FI_DEV_GPU_TEMP" in scrape(divvy, "/metrics?dcgm=1")
    assert divvy.ask("GET", "/metrics?dcgm=yes")[0] == 400
    divvy.stop()
    divvy.configure("dcgm_names: on\n")
    divvy.start()
    told = " ".join(divvy.run("status").stdout.split())
    assert "slices of gpu0 (A100-SXM4-80GB) lack these series" in told and "DCGM_FI_PROF_DRAM_ACTIVE" in told
    done = harness.run(harness.PROGRAMS / "divvyd", "--check", env=divvy.env)
    assert "DCGM_FI_PROF_DRAM_ACTIVE" in done.stdout


@pytest.mark.slow
def test_a_program_that_nobody_submitted_is_told(divvy, machine):
    probe = subprocess.Popen([harness.PROGRAMS / "divvy-probe", "--mem", "20G", "--seconds", "60"],
                             env=machine.env, stdout=subprocess.DEVNULL)
    try:
        harness.until(lambda: divvy.json("gpus")["cards"][0]["hold"], "it has its memory")
        page = harness.until(lambda: (lambda p: "divvy_stranger_seconds" in p and p)(scrape(divvy)),
                             "it is seen")
        me = pwd.getpwuid(os.getuid()).pw_name
        assert value(page, "divvy_stranger_seconds", gpu="0", user=me) >= 0
        assert value(page, "divvy_holder_info", gpu="0", holder="foreign", user=me) == 1
        assert value(page, "divvy_free", profile="whole") == 1
    finally:
        probe.kill()
        probe.wait()
    harness.until(lambda: "divvy_stranger_seconds" not in scrape(divvy), "it is gone")


def test_an_xid_stays_with_the_slice_that_had_it(divvy, machine):
    job = divvy.submit("--slice", "3g.40gb", "--output", "/dev/null", "--", "sleep", "600")
    divvy.wait_state(job, "running")
    place = divvy.show(job)["place"][0]
    card = next(c for c in divvy.json("gpus")["cards"] if c["uuid"] == place["card_uuid"])
    machine.sim("fault", f"gpu{card['gpu']}", f"xid:13@{place['gi']}")

    def errors():
        return {(labels["UUID"], labels.get("GPU_I_ID")): int(v)
                for labels, v in scrape(divvy, "/metrics?dcgm=1")["DCGM_FI_DEV_XID_ERRORS"]}
    hit = (place["card_uuid"], str(place["gi"]))
    harness.until(lambda: errors().get(hit) == 13, "it is told")
    seen = divvy.json("gpus")["taken_boot_us"]
    harness.until(lambda: divvy.json("gpus")["taken_boot_us"] > seen, "the cards are looked at again")
    assert [part for part, xid in errors().items() if xid] == [hit], "it is still known, and of no other"
    assert next(c for c in divvy.json("gpus")["cards"] if c["uuid"] == place["card_uuid"])["xid_last"] == 13


def test_a_slice_that_is_ill_is_told_with_its_fault(divvy, machine):
    job = divvy.submit("--slice", "2g.20gb", "--output", "/dev/null", "--", "sleep", "600")
    place = divvy.wait_state(job, "running")["place"][0]
    machine.sim("fault", f"gpu{place['gpu']}", f"xid:109@{place['gi']}")
    known = harness.until(lambda: [labels for labels, _ in scrape(divvy).get("divvy_health_problem", ())
                                   if "GPU_I_ID" in labels], "it is known")
    assert len(known) == 1
    wanted = {"UUID": place["card_uuid"], "GPU_I_ID": str(place["gi"]), "state": "sick", "cause": "xid", "xid": "109"}
    assert wanted.items() <= known[0].items()
