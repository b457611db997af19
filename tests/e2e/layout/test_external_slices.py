"""Slices that other programs make and remove: who is told, and what becomes of their jobs."""

import signal

import harness
from sim_client import nvml

AUTO = "cards: {default: {pool: queue, mode: auto}}\nmode_hold: 0s\n"


def started(box, cards):
    """A Divvy whose event hook keeps what it is told."""
    hook, told = box.folder / "hook", box.folder / "told"
    hook.write_text(f"#!/bin/sh\necho $DIVVY_EVENT $DIVVY_STATE $DIVVY_SLICES >>{told}\n")
    hook.chmod(0o755)
    told.touch()
    box.machine.up(cards)
    box.divvy.configure(f"{AUTO}event_hook: {hook}\n")
    return box.divvy.start(), told


def remove_slice(box, gi):
    """The removal takes two NVML calls. divvyd is paused, so that it changes nothing in between."""
    box.divvy.daemon.send_signal(signal.SIGSTOP)
    try:
        nvml(box, "destroy", 0, gi)
    finally:
        box.divvy.daemon.send_signal(signal.SIGCONT)


def test_a_job_whose_slice_is_removed_ends_as_if_its_card_had_failed(box):
    divvy, told = started(box, "a100-80gb")
    stays = divvy.submit("--slice", "3g.40gb", "-o", "/dev/null", "--", "sleep", "60")
    lost = divvy.submit("--slice", "2g.20gb", "-o", "/dev/null", "--", "sleep", "60")
    divvy.wait_state(stays, "running")
    place = divvy.wait_state(lost, "running")["place"][0]
    address = f"gpu0/2g.20gb@{place['start']}"
    remove_slice(box, place["gi"])
    end = divvy.wait(lost)
    assert (end["state"], end["exit_status"], end["reason_code"]) == ("failed", 125, "slice_gone")
    words = f"{address} is gone: another program removed it"
    assert words in end["reason"] and words in divvy.run("queue", "--ended").stdout
    for verb in (["status"], ["layout", "status"]):
        assert words in divvy.run(*verb).stdout
    assert f"slices are gone on gpu0 that Divvy did not remove: {address}\n" in divvy.said()
    harness.until(lambda: f"slices gone {address}\n" in told.read_text(), "the hook is told")
    assert divvy.show(stays)["state"] == "running"


def test_it_is_requeued_when_it_asked_for_that(box):
    divvy, _ = started(box, "a100-80gb")
    runs = box.folder / "runs"
    runs.touch()
    job = divvy.submit("--slice", "2g.20gb", "--requeue-on-fault", "-o", "/dev/null", "--",
                       "sh", "-c", f"divvy-probe | grep -v ^CUDA_ | grep -o 'MIG-[-0-9a-f]*' >>{runs}; exec sleep 60")
    harness.until(runs.read_text, "the command has started")
    remove_slice(box, divvy.wait_state(job, "running")["place"][0]["gi"])
    # Count runs, not attempts: an attempt planned on a snapshot of the half-removed slice cannot
    # create its own, and is retried.
    harness.until(lambda: len(runs.read_text().split()) == 2, "the command has started again")
    assert divvy.wait_state(job, "running")["attempt"] > 1
    assert runs.read_text().split()[1:] == [s["uuid"] for s in divvy.json("gpus")["cards"][0]["slices"]]


def test_slices_that_keep_whole_jobs_away_are_named(box):
    box.machine.up("a100-80gb:2")
    nvml(box, "mode", 0, 1)
    nvml(box, "create", 0, 19, 0, 0)  # the numbers that this board gives 1g.10gb
    nvml(box, "create", 0, 9, 4, 2)   # and 3g.40gb
    box.divvy.configure(AUTO)
    divvy = box.divvy.start()
    assert "there are slices on gpu0 that Divvy did not make: gpu0/1g.10gb@0,gpu0/3g.40gb@4\n" in divvy.said()
    words = "keeps slices that Divvy did not make: gpu0/1g.10gb@0 gpu0/3g.40gb@4; "
    assert f"gpu0 {words}" in divvy.run("status").stdout
    divvy.wait_state(divvy.submit("--gpus", "1", "-o", "/dev/null", "--", "sleep", "60"), "running")
    waits = str(divvy.submit("--gpus", "1", "-o", "/dev/null", "--", "true"))
    assert f"gpu0 free, but {words}" in " ".join(divvy.run("why", waits).stdout.split()) + " "
    for address in ("gpu0/1g.10gb@0", "gpu0/3g.40gb@4"):
        divvy.run("slice", "destroy", address)
    assert divvy.wait(waits)["state"] == "completed"


def test_a_layout_that_another_program_changed_says_so(box):
    divvy, _ = started(box, "a100-80gb")
    lab = box.folder / "lab.yaml"
    lab.write_text("cards: [{card: gpu0, mode: slices, slices: [1g.10gb@0, 2g.20gb@2]}]\n")
    divvy.run("layout", "apply", "--yes", lab)
    assert not divvy.json("layout", "status")["kept"][0]["changed"]
    remove_slice(box, divvy.json("gpus")["cards"][0]["slices"][1]["gi"])
    harness.until(lambda: divvy.json("layout", "status")["kept"][0]["changed"], "it is seen")
    assert "gpu0 keeps 1g.10gb@0, 2g.20gb@2 (another program changed that)" in divvy.run("layout", "status").stdout
    assert "gpu0 does not have its layout any more: another program changed it" in divvy.run("status").stdout
    divvy.run("layout", "apply", "--yes", lab)
    assert not divvy.json("layout", "status")["kept"][0]["changed"]
