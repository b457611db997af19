"""Maintenance: cards are given to the administrator, and come back as they were."""
import os
import re
import subprocess
import sys

import pytest

import harness
import host
import real_nvml
from layouts import BUSY, PARTIAL, apply, end, opener, places, slices
from short_jobs import blocker, let_go

DRIVER = real_nvml.VERSION or "550.163.01"
KEPT = "cards:\n- {card: all, mode: slices, slices: [2g.20gb@0, 3g.40gb@4]}\n"


@pytest.fixture
def told(box):
    """divvyd with two services; what is done to them is written down."""
    path = box.folder / "told"
    script = box.folder / "services"
    script.write_text(f"#!/bin/sh\n[ -e {box.folder}/refuse ] && echo no such unit && exit 5\n"
                      f"echo $1 $2 >> {path}\n")
    script.chmod(0o755)
    box.machine.up("a100-80gb:2")
    restore_s = 15 if real_nvml.DIRECTORY else 2  # NVIDIA's library needs longer for each step
    box.divvy.configure(f"mode_hold: 0s\nrestore_time: {restore_s}s\n"
                        "cards:\n  default: {pool: queue, mode: auto}\n"
                        f"maintenance: {{services: [dcgm, persist], command: {script}}}\n")
    box.divvy.start()
    return path


def phase(box):
    return box.divvy.json("maintenance", "status")["phase"]


@pytest.mark.smoke
def test_a_driver_is_loaded_anew_under_it(box, told):
    apply(box, KEPT)
    before = places(box)
    begun = box.divvy.run("maintenance", "begin").stdout
    assert "Divvy has released gpu0" in begun and "Afterwards: divvy maintenance end" in begun
    assert told.read_text().split("\n")[:2] == ["stop dcgm", "stop persist"]
    assert phase(box) == "away"
    box.machine.sim("reload")  # refused while anybody holds the driver
    late = box.divvy.submit("--slice", "2g.20gb", "-o", "/dev/null", "--", "true")
    assert box.divvy.show(late)["state"] == "pending"
    assert box.divvy.run("maintenance", "end").stdout.startswith("Maintenance is over: gpu0")
    assert phase(box) == "none" and places(box) == before
    assert told.read_text().split("\n")[2:4] == ["start persist", "start dcgm"]
    assert box.divvy.wait(late)["state"] == "completed"
    assert box.divvy.ask("GET", "/v1/layout")[1]["gone"] == [], "no other program removed a slice"


def test_a_job_is_waited_for_and_named(box, told):
    job = blocker(box.divvy, box, "--slice", "2g.20gb")
    waiting = subprocess.Popen([harness.PROGRAMS / "divvy", "maintenance", "begin"],
                               env=box.divvy.env, stdout=subprocess.PIPE, text=True)
    try:
        said = waiting.stdout.readline() + waiting.stdout.readline()
        assert "waiting for running jobs" in said and f"#{job} " in said and waiting.poll() is None
        (held,) = box.divvy.json("maintenance", "status")["holders"]
        assert re.search(rf": #{job} \S+ \S+$", held), "no time in it: it would be told every second"
        let_go(box)
        assert waiting.wait(harness.PATIENCE) == 0
    finally:
        waiting.kill()
        waiting.wait()
        waiting.stdout.close()
    assert phase(box) == "away"
    box.divvy.run("maintenance", "end")


def test_a_process_that_cannot_be_inspected_is_reported_and_blocks_nothing(box, machine):
    box.divvy.under = host.without("sys_ptrace")
    box.divvy.configure("mode_hold: 0s\ncards:\n  default: {pool: queue, mode: auto}\n")
    box.divvy.start()
    undumpable = "import ctypes, sys; print(ctypes.CDLL(None).prctl(4, 0), flush=True); sys.stdin.read()"
    with subprocess.Popen([sys.executable, "-c", undumpable], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as hidden:
        assert hidden.stdout.readline() == b"0\n"
        (machine.folder / f"root/proc/{hidden.pid}").mkdir()
        apply(box, KEPT)
        begun = box.divvy.run("maintenance", "begin").stdout
    assert "Divvy has released gpu0" in begun and "not waited for: 1 process " in begun
    assert "as root on the host" in begun and "maintenance: 1 process " in box.divvy.said()
    box.divvy.run("maintenance", "end")
    assert "not waited for" not in box.divvy.run("maintenance", "begin").stdout


@pytest.mark.root
def test_another_users_monitor_is_waited_for_in_a_container(box, machine):
    box.divvy.under = host.without("sys_ptrace")
    divvy = box.divvy.start()
    node = os.open(machine.folder / "root/dev/nvidia0", os.O_PATH)
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE, pass_fds=[node], user=65534, group=65534) as monitor:
        os.close(node)
        divvy.run("maintenance", "begin", "--no-wait")
        harness.until(lambda: f"blocked by: gpu0: pid {monitor.pid} cat" in divvy.run("maintenance").stdout, "it is named")
    harness.until(lambda: phase(box) == "away", "the GPUs are released")


def test_one_card_drains_and_the_other_works(box, told):
    job = blocker(box.divvy, box, "--gpus", "1")
    gpu = box.divvy.show(job)["place"][0]["gpu"]
    box.divvy.run("maintenance", "begin", f"gpu{gpu}", "--no-wait")
    assert phase(box) == "draining"
    other = box.divvy.submit("--gpus", "1", "-o", "/dev/null", "--", "true")
    assert box.divvy.wait(other)["place"][0]["gpu"] != gpu
    done = box.divvy.run("maintenance", "begin", check=False)
    assert done.returncode == 1 and "in progress" in done.stderr
    box.divvy.run("maintenance", "end")
    assert phase(box) == "none" and not told.exists()
    let_go(box)
    box.divvy.wait(job)


@pytest.mark.slow
def test_a_service_that_does_not_stop_is_told(box, told):
    (box.folder / "refuse").touch()
    done = box.divvy.run("maintenance", "begin", check=False)
    assert done.returncode == 1 and "stop dcgm' ended with 5: no such unit" in done.stderr
    assert phase(box) == "stopping"
    (box.folder / "refuse").unlink()
    harness.until(lambda: phase(box) == "away", "it is tried again")
    box.divvy.run("maintenance", "end")


def test_services_may_talk_and_leave_programs_behind(box, told):
    """More than a pipe holds; and one that was started keeps the output open for good."""
    (box.folder / "services").write_text(
        f"#!/bin/sh\nhead -c 100000 /dev/zero | tr '\\0' x\n"
        f"[ $1 = start ] && sleep 1000 &\necho $1 $2 >> {told}\n")
    box.divvy.run("maintenance", "begin")
    assert phase(box) == "away"
    box.divvy.run("maintenance", "end")
    assert phase(box) == "none"
    assert told.read_text().split("\n")[:-1] == ["stop dcgm", "stop persist", "start persist",
                                                 "start dcgm"]


@pytest.mark.slow
def test_a_command_that_is_gone_keeps_no_card(box, told):
    box.divvy.run("maintenance", "begin")
    (box.folder / "services").unlink()
    done = box.divvy.run("maintenance", "end", check=False)
    assert "services: No such file or directory" in done.stderr
    harness.until(lambda: phase(box) == "none", "both services are tried once")


@pytest.mark.smoke
def test_killed_while_it_is_away(box, told):
    apply(box, KEPT)
    before = places(box)
    box.divvy.run("maintenance", "begin")
    box.divvy.kill()
    box.divvy.launch()
    harness.until(lambda: box.divvy.run("maintenance", "status", check=False).returncode == 0,
                  "divvyd answers")
    assert phase(box) == "away"
    box.machine.sim("reload")
    box.divvy.run("maintenance", "end")
    harness.until(lambda: places(box) == before, "the layouts are back")


# ---- who is no job ----

@pytest.mark.smoke
def test_who_is_no_job_is_named_and_waited_for(box, told):
    """A program that has the card open and computes nothing; the other card works meanwhile."""
    monitor = opener(box, "my-monitor", "nvidia0")
    try:
        done = box.divvy.run("maintenance", "begin", "gpu0", "--wait", "3s", check=False)
        assert done.returncode == BUSY and phase(box) == "waiting"
        assert f"gpu0: pid {monitor.pid} my-monitor" in done.stdout and "nvidia0" in done.stdout
        assert "my-monitor" in box.divvy.run("status").stdout
        assert told.read_text().split("\n")[:2] == ["stop dcgm", "stop persist"]
        other = box.divvy.submit("--gpus", "1", "-o", "/dev/null", "--", "true")
        assert box.divvy.wait(other)["place"][0]["gpu"] == 1
        assert monitor.poll() is None, "nobody is ended"
    finally:
        end(monitor)
    harness.until(lambda: phase(box) == "away", "it goes on")
    box.divvy.run("maintenance", "end")
    assert phase(box) == "none"


def test_who_is_on_another_card_is_in_nobodys_way(box, told):
    monitor = opener(box, "my-monitor", "nvidia1")
    try:
        box.divvy.run("maintenance", "begin", "gpu0")
        assert phase(box) == "away"
        box.divvy.run("maintenance", "end")
    finally:
        end(monitor)


def test_a_wait_is_called_off(box, told):
    monitor = opener(box, "my-monitor", "nvidia0")
    try:
        box.divvy.run("maintenance", "begin", "--no-wait")
        harness.until(lambda: phase(box) == "waiting", "it waits")
        box.divvy.kill()
        box.divvy.start()
        assert phase(box) == "waiting"
        box.divvy.run("maintenance", "end")
        assert phase(box) == "none"
    finally:
        end(monitor)
    assert told.read_text().split("\n")[2:4] == ["start persist", "start dcgm"]


@pytest.mark.parametrize("limit", ["0s", "soon"])
def test_a_limit_that_is_none(box, told, limit):
    done = box.divvy.run("maintenance", "begin", "--wait", limit, check=False)
    assert done.returncode == 2 and "--wait" in done.stderr and phase(box) == "none"


# ---- one by one ----

@pytest.mark.smoke
def test_cards_come_back_one_by_one(box, told):
    """The layout of one cannot be made again: it stays out and says why, the other one serves."""
    apply(box, KEPT)
    before = places(box)
    box.divvy.run("maintenance", "begin")
    box.machine.sim("reload")
    box.machine.sim("fault", "gpu1", "create-fails:1")
    done = box.divvy.run("maintenance", "end", check=False)
    assert done.returncode == PARTIAL, done.stdout + done.stderr
    assert "gpu1 stays out: its layout was not restored: cannot create gpu1/" in done.stdout
    assert "'divvy maintenance end' tries again" in done.stdout
    assert phase(box) == "none" and told.read_text().split("\n")[2:4] == ["start persist", "start dcgm"]
    job = box.divvy.submit("--slice", "3g.40gb", "-o", "/dev/null", "--", "true")
    assert box.divvy.wait(job)["place"][0]["gpu"] == 0
    for words in (["maintenance", "status"], ["status"], ["gpus"]):
        shown = box.divvy.run(*words).stdout
        assert "out after maintenance" in shown or "gpu1 stays out" in shown, words
    box.divvy.kill()
    box.divvy.start()
    out = box.divvy.json("maintenance", "status")["out"]
    assert [card["gpu"] for card in out] == [1]
    box.divvy.run("maintenance", "end")  # the fault has passed
    assert places(box) == before and not box.divvy.json("maintenance", "status")["out"]
    assert not any(card["quarantine"] for card in box.divvy.json("gpus")["cards"])


@pytest.mark.slow
def test_a_card_that_did_not_come_back_is_put_back_by_hand(box, told):
    apply(box, KEPT)
    box.divvy.run("maintenance", "begin")
    box.machine.sim("reload")
    box.machine.sim("fault", "gpu1", "create-fails:1")
    assert box.divvy.run("maintenance", "end", check=False).returncode == PARTIAL
    box.divvy.run("pool", "gpu1", "queue")
    harness.until(lambda: not box.divvy.json("maintenance", "status")["out"], "it is out no more")
    done = box.divvy.run("maintenance", "end", check=False)
    assert done.returncode == 1 and "no maintenance is in progress" in done.stderr


@pytest.mark.slow
def test_a_card_that_is_gone_stays_out_and_the_other_comes_back(box, told):
    apply(box, KEPT)
    box.divvy.run("maintenance", "begin")
    box.machine.sim("fault", "gpu0", "lost")
    done = box.divvy.run("maintenance", "end", check=False)
    assert done.returncode == PARTIAL and "gpu0 stays out: the driver does not list it" in done.stdout
    job = box.divvy.submit("--slice", "3g.40gb", "-o", "/dev/null", "--", "true")
    assert box.divvy.wait(job)["place"][0]["gpu"] == 1


# ---- another driver ----

UPGRADE = ["570.86.15", "3g.40gb=3g.39gb", "uuids"]


@pytest.mark.slow
def test_maintenance_without_a_driver_does_not_wait_for_processes_that_ended(box, told):
    job = box.divvy.submit("--gpus", "1", "--", harness.PROGRAMS / "divvy-probe", "--seconds", "600")
    harness.until(lambda: any(card["processes"] for card in box.divvy.json("gpus")["cards"]), "it is listed")
    box.machine.sim("answer", "all", "nvmlDeviceGetCount_v2=DRIVER_NOT_LOADED")
    harness.until(lambda: "Not Loaded" in box.divvy.run("status", check=False).stdout, "the driver is gone")
    box.divvy.run("cancel", job)
    box.divvy.run("maintenance", "begin")
    assert phase(box) == "away"


@pytest.mark.smoke
def test_an_upgrade_is_told_in_all_its_parts(box, told):
    """The module is not loaded yet; then names and UUIDs are others, and the slices the same."""
    apply(box, KEPT)
    before = slices(box)
    box.divvy.run("maintenance", "begin")
    box.machine.sim("install", *UPGRADE)
    done = box.divvy.run("maintenance", "end", check=False)
    assert done.returncode == 1 and "are of different versions" in done.stderr
    assert "550.163.01" in done.stderr and phase(box) == "away"
    box.machine.sim("reload")
    box.divvy.run("maintenance", "end")
    after = slices(box)
    assert sorted(after) == sorted(place.replace("3g.40gb", "3g.39gb") for place in before)
    assert not set(after.values()) & set(before.values())
    kept = box.divvy.json("layout", "status")["kept"]
    told_of = {one["address"]: (one["old"], one["new"]) for k in kept for one in k["identities"]}
    assert told_of == {place: (before[place.replace("3g.39gb", "3g.40gb")], uuid)
                       for place, uuid in after.items()}
    for place, uuid in after.items():
        line = f"{place} is {uuid} now; it was {before[place.replace('3g.39gb', '3g.40gb')]}"
        assert line in box.divvy.said()
        assert line in box.divvy.run("layout", "status").stdout
        assert line in " ".join(box.divvy.run("status").stdout.split())


def test_a_fabric_manager_of_another_version_keeps_the_cards_out(box, told):
    manager = box.machine.folder / "root/usr/bin/nv-fabricmanager"
    manager.parent.mkdir(parents=True, exist_ok=True)
    harness.write_program(manager, "#!/bin/sh\necho 'Fabric Manager version is : 535.104.05'\n")
    apply(box, KEPT)
    before = places(box)
    box.divvy.run("maintenance", "begin")
    box.machine.sim("reload")
    done = box.divvy.run("maintenance", "end", check=False)
    assert done.returncode == 1 and "535.104.05" in done.stderr and phase(box) == "away"
    assert f"fabric manager does not match driver version {DRIVER}" in done.stderr
    harness.write_program(manager, f"#!/bin/sh\necho 'Fabric Manager version is : {DRIVER}'\n")
    box.divvy.run("maintenance", "end")
    assert places(box) == before
    job = box.divvy.submit("--slice", "3g.40gb", "-o", "/dev/null", "--", "true")
    assert box.divvy.wait(job)["state"] == "completed"


def test_a_kernel_module_of_another_version_is_named(box, told):
    box.divvy.run("maintenance", "begin")
    module = box.machine.folder / "root/proc/driver/nvidia/version"
    text = module.read_text()
    module.chmod(0o644)
    module.write_text(text.replace(DRIVER, "535.104.05"))
    done = box.divvy.run("maintenance", "end", check=False)
    assert done.returncode == 1 and "535.104.05" in done.stderr and phase(box) == "away"
    module.write_text(text)
    box.divvy.run("maintenance", "end")
    assert phase(box) == "none"
