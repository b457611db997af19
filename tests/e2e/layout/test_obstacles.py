"""A process that has a card open keeps it from being changed: jobs go to the next card, or wait for it."""
import os
import stat

import pytest

import harness
from host import require
from layouts import apply, end, opener, slices
from queries import card
from short_jobs import at, submit


def node_of_instance(machine, gpu, gi):
    """The capability node of a GPU instance, below /dev."""
    minors = (machine.folder / "root/proc/driver/nvidia-caps/mig-minors").read_text().split("\n")
    (minor,) = [line.split()[1] for line in minors if line.startswith(f"gpu{gpu}/gi{gi}/access ")]
    return f"nvidia-caps/nvidia-cap{minor}"


@pytest.mark.smoke
@pytest.mark.parametrize("held", (0, 1))
def test_the_next_card_serves(box, divvy, held):
    monitor = opener(box, "nv-hostengine", f"nvidia{held}")
    try:
        done = divvy.wait(submit(divvy, "--slice", "7g.80gb"))
        assert at(done) == 1 - held and done["attempt"] == 1
        job = submit(divvy, "--slice", "7g.80gb:2")
        who = f"pid {monitor.pid} nv-hostengine ("
        harness.until(lambda: who in divvy.run("why", str(job)).stdout, "he is named")
        assert card(divvy, held)["mode_stays"] and who in card(divvy, held)["in_the_way"]
        assert f"MIG cannot be changed now: {who}" in divvy.run("gpus").stdout
        divvy.run("cancel", str(job))
        assert at(divvy.wait(submit(divvy, "--gpus", "1"))) == held, "it serves as it is"
        assert monitor.poll() is None, "nobody is ended"
    finally:
        end(monitor)
    harness.until(lambda: not card(divvy, held)["mode_stays"], "it is over with him")


@pytest.mark.smoke
def test_all_cards_are_held_and_one_is_let_go(box, divvy):
    monitors = [opener(box, "dcgm-exporter", f"nvidia{gpu}") for gpu in range(2)]
    try:
        job = submit(divvy, "--slice", "1g.10gb")
        who = [f"pid {monitor.pid} dcgm-exporter" for monitor in monitors]
        why = harness.until(lambda: all(w in (said := divvy.run("why", str(job)).stdout) for w in who)
                            and said, "it says why it waits")
        assert "'systemctl stop dcgm-exporter' ends it" in why and "mode_services" in why
        assert "dcgm-exporter" in divvy.run("queue").stdout
        end(monitors[1])
        done = divvy.wait(job)
        assert at(done) == 1 and done["attempt"] == 1
    finally:
        for monitor in monitors:
            end(monitor)


@pytest.mark.parametrize("held", (0, 1))
@pytest.mark.slow
def test_a_holder_that_nobody_can_name(box, divvy, held):
    """The driver alone knows of it: one try, then the next card; and it is tried again by itself."""
    box.machine.sim("fault", f"gpu{held}", "in-use")
    done = divvy.wait(submit(divvy, "--slice", "7g.80gb"))
    assert at(done) == 1 - held and done["attempt"] <= 2
    job = submit(divvy, "--slice", "7g.80gb:2")
    harness.until(lambda: card(divvy, held)["mode_stays"], "it was tried")
    assert "the driver does not list" in card(divvy, held)["in_the_way"]
    box.machine.sim("fault", f"gpu{held}", "none")
    assert divvy.wait(job)["state"] == "completed"
    assert not card(divvy, held)["mode_stays"]


@pytest.mark.slow
def test_a_slice_that_is_to_go(box, divvy):
    """Somebody has the slice open: it stays and serves, and what needs its room goes elsewhere."""
    held = at(divvy.wait(submit(divvy, "--slice", "3g.40gb")))
    monitor = opener(box, "my-profiler", node_of_instance(box.machine, held, card(divvy, held)["slices"][0]["gi"]))
    box.machine.sim("fault", f"gpu{held}", "slices-in-use")
    try:
        job = submit(divvy, "--slice", "7g.80gb:2")
        who = f"pid {monitor.pid} my-profiler"
        harness.until(lambda: who in divvy.run("why", str(job)).stdout, "he is named")
        assert card(divvy, held)["slices"][0]["in_use"] and who in card(divvy, held)["in_the_way"]
        assert at(divvy.wait(submit(divvy, "--slice", "7g.80gb"))) == 1 - held
        assert at(divvy.wait(submit(divvy, "--slice", "3g.40gb"))) == held
        assert f"gpu{held}/3g.40gb@" in " ".join(slices(box))
        box.machine.sim("fault", f"gpu{held}", "none")
    finally:
        end(monitor)
    assert divvy.wait(job)["state"] == "completed"


@pytest.mark.slow
def test_a_cut_that_fails_leads_to_the_next_card(box, divvy):
    """On each card the first one fails: one try each, and then the first again."""
    for gpu in range(2):
        box.machine.sim("fault", f"gpu{gpu}", "create-fails:1")
    job = submit(divvy, "--slice", "1g.10gb")
    harness.until(lambda: all(card(divvy, gpu)["no_cuts"] for gpu in range(2)), "both were tried")
    assert all(f"create gpu{gpu}/1g.10gb" in card(divvy, gpu)["in_the_way"] for gpu in range(2))
    done = divvy.wait(job)
    assert done["state"] == "completed" and done["attempt"] == 3


@pytest.mark.parametrize("held", (0, 1))
@pytest.mark.parametrize("fault", ("passthrough", "hang"))
@pytest.mark.slow
def test_other_faults_of_one_card_lead_to_the_next_too(box, divvy, fault, held):
    """Its mode waits for a reboot; or it does not answer the driver, which is learnt by its first step."""
    divvy.stop()
    divvy.configure("mode_hold: 0s\ndriver_timeout: 1s\n")
    divvy.start()
    box.machine.sim("fault", f"gpu{held}", fault)
    done = divvy.wait(submit(divvy, "--slice", "7g.80gb"))
    assert at(done) == 1 - held and done["attempt"] <= 2
    box.machine.sim("fault", f"gpu{held}", "none")


@pytest.mark.slow
def test_a_hanging_gpu_does_not_keep_an_h100_beside_it_from_being_sliced(box):
    box.machine.up("h100-80gb-sxm:2")
    box.divvy.configure("mode_hold: 0s\ndriver_timeout: 3s\ncards: {default: {pool: queue, mode: auto}}\n")
    divvy = box.divvy.start()
    box.machine.sim("fault", "gpu0", "hang")
    done = divvy.wait(submit(divvy, "--slice", "7g.80gb"), patience=4 * harness.PATIENCE)
    assert done["state"] == "completed" and at(done) == 1
    box.machine.sim("fault", "gpu0", "none")


MIG_ON = "gpus: [{gpu: gpu0, slices: [7g.80gb]}]"


def test_a_holder_on_another_simulated_machine_blocks_nothing(box, machine):
    with harness.Box() as other:
        other.machine.env.update(box.slot_env)  # the same device numbers
        other.machine.up("a100-80gb")
        holder = opener(other, "monitor", "nvidia0")
        try:
            assert f"pid {holder.pid}" in apply(other, MIG_ON, status=13).stdout
            apply(box, MIG_ON)
        finally:
            end(holder)


def test_a_holder_is_found_through_a_containers_own_node(box, machine):
    require("device nodes")
    nodes = machine.folder / "root/dev/nvidia0", box.folder / "nvidia0"
    nodes[0].unlink()
    for node in nodes:
        os.mknod(node, stat.S_IFCHR | 0o666, os.stat("/dev/full").st_rdev)  # a device that can be opened
    with open(nodes[1]):
        assert f"pid {os.getpid()}" in apply(box, MIG_ON, status=13).stdout
