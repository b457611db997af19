"""Stories of faults: each ends in the right state, and the neighbours' jobs run on."""
import json
import sqlite3
import struct

import pytest

import harness
from harness import until
from host import require
from queries import look

CONFIG = "mode_hold: 0s\ncards: {default: {pool: queue, mode: auto}}\ndriver_timeout: 2s\n"


def card_of(divvy: harness.Divvy, gpu: int) -> dict:
    status, told = divvy.ask("GET", "/v1/health")
    assert status == 200, told
    return next(card for card in told["cards"] if card["gpu"] == gpu)


def states(card: dict) -> tuple[str, list[str]]:
    """How the card is, and each of its slices that is not well."""
    return card["state"], [part["where"] for part in card["slices"] if part["state"] != "ok"]


def met(divvy: harness.Divvy, gpu: int, job: int) -> bool:
    """Is a fault known that this job met?"""
    return any(event["job"] == job for event in card_of(divvy, gpu)["events"])


class Neighbours:
    """A card with two jobs, each on its own slice."""

    def __init__(self, box: harness.Box, gpu: int) -> None:
        self.box, self.divvy, self.gpu = box, box.divvy, gpu
        self.jobs = [self.start() for _ in range(2)]
        for job in self.jobs:
            self.divvy.wait_state(job, "running")
        places = [self.divvy.show(job)["place"][0] for job in self.jobs]
        assert {place["gpu"] for place in places} == {gpu}
        self.slices = [place["gi"] for place in places]
        self.where = [self.divvy.show(job)["addresses"][0] for job in self.jobs]

    def start(self) -> int:
        return self.divvy.submit("--slice", "1g.10gb", "--output", "/dev/null", "--", "sleep", "1000")

    def fault(self, *words: str) -> None:
        self.box.machine.sim("fault", f"gpu{self.gpu}", *(word.format(*self.slices) for word in words))

    def run_on(self) -> None:
        assert [self.divvy.show(job)["state"] for job in self.jobs] == ["running", "running"]

    def goes_elsewhere(self) -> None:
        """Nobody new comes to the card."""
        job = self.start()
        place = self.divvy.wait_state(job, "running")["place"][0]
        self.divvy.run("cancel", job)
        assert place["gpu"] != self.gpu


def serve(*gpus: str):
    with harness.Box() as box:
        box.machine.up(*gpus)
        box.divvy.configure(CONFIG)
        box.divvy.start()
        yield Neighbours(box, 0)


@pytest.fixture(scope="module")
def server():
    """Eight cards; two jobs on gpu0, for all stories that end well."""
    yield from serve("a100-80gb:8")


@pytest.fixture(scope="module")
def newer_server():
    """Since 570, the driver says which recovery a GPU needs."""
    yield from serve("--driver", "570.133.20", "a100-80gb:4")


# Reports of one error on one slice within two seconds are of the same event, so each story has its own.
# What happens, the card and the slices that are not well by it, and what clears it. {0} is a job's slice.
STORIES: "dict[str, tuple[list[str], str, list[int], str | None]]" = {
    "a program's fault": (["xid:31@{0}"], "ok", [], None),
    "a contained ECC error": (["xid:94@{1}"], "ok", [], None),
    "a note": (["xid:63"], "ok", [], None),
    "an unknown error": (["xid:999"], "suspect", [], "divvy health clear"),
    "a slice that hangs": (["xid:109@{0}"], "degraded", [0], "a reset"),
    "a slice that stopped": (["xid:46@{1}"], "degraded", [1], "a reset"),
    "both slices break": (["xid:171@{0}", "xid:172@{1}"], "degraded", [0, 1], "a reset"),
    "two bits, contained": (["xid:48@{0}", "xid:94@{0}"], "ok", [], None),
    "an error that was not contained": (["xid:95@{0}"], "sick", [0, 1], "a reset"),
    "the system processor is silent": (["xid:119"], "sick", [0, 1], "a reset"),
    "NVLink fails": (["xid:74"], "sick", [0, 1], "a reset"),
    "no row is left": (["xid:64"], "sick", [0, 1], "a reset"),
    "errors in the memory": (["ecc:2"], "suspect", [], "a reset"),
    "errors inside a slice": (["sram:1@{0}"], "degraded", [0], "a reset"),
    "it wants a reset": (["recovery:reset"], "sick", [0, 1], "a reset"),
    "it wants a reset once it is empty": (["recovery:drain-and-reset"], "sick", [0, 1], "a reset"),
    "it wants a reboot": (["recovery:reboot"], "sick", [0, 1], "a reboot"),
    "its peers are not to be talked to": (["recovery:drain-p2p"], "sick", [0, 1], "itself"),
    "clean-up after an error": (["xid:45@{0}"], "ok", [], None),
    "an unknown error on a slice": (["xid:998@{1}"], "ok", [1], None),
    "the power cable is missing": (["xid:54"], "suspect", [], "divvy health clear"),
    "a program's fault on no slice": (["xid:13"], "ok", [], None),
    "the power unit fails": (["xid:62"], "sick", [0, 1], "a reset"),
    "an error of the chip": (["xid:140"], "sick", [0, 1], "a reset"),
    "a later NVLink fails": (["xid:149"], "sick", [0, 1], "a reset"),
    "two bits, and nothing contained them": (["xid:48"], "sick", [0, 1], "a reset"),
}


@pytest.mark.parametrize("story", STORIES)
def test_a_fault_costs_what_it_breaks(request: pytest.FixtureRequest, story: str) -> None:
    words, state, ill, cleared_by = STORIES[story]
    server = request.getfixturevalue("newer_server" if words[0].startswith("recovery:") else "server")
    before = len(card_of(server.divvy, 0)["events"])
    server.fault(*words)
    until(lambda: len(card_of(server.divvy, 0)["events"]) >= before + len(words), "divvyd heard of it")
    card = card_of(server.divvy, 0)
    assert states(card) == (state, sorted((server.where[i] for i in ill), key=lambda w: w[-1]))
    if "@{0}" in words[0]:
        assert card["events"][-1 - before]["where"] == server.where[0]
    assert card["cleared_by"] == cleared_by and card["takes_jobs"] == (state != "sick")
    if state == "sick":
        server.goes_elsewhere()
    server.run_on()
    server.fault("none")
    server.divvy.run("health", "clear", "gpu0")
    until(lambda: card_of(server.divvy, 0)["state"] == "ok", "it is well again")
    server.run_on()


@pytest.mark.parametrize("fault, state, cleared_by", [
    ("hang", "lost", "itself"), ("lost", "lost", None), ("xid:79", "lost", None),
    ("remap-pending", "degraded", "a reset"), ("remap-failed", "sick", "divvy health clear"),
    ("ecc:1", "suspect", "a reset"), ("hot", "degraded", "itself"),
    ("xid:31", "ok", None), ("xid:94", "ok", None), ("xid:43", "ok", None),
    ("xid:997", "suspect", "divvy health clear"),
    ("xid:109", "sick", "a reset"), ("xid:120", "sick", "a reset"),
])
@pytest.mark.slow
def test_a_whole_card_costs_no_other(server: Neighbours, fault: str, state: str, cleared_by: "str | None") -> None:
    divvy = server.divvy
    before = len(card_of(divvy, 5)["events"])
    server.box.machine.sim("fault", "gpu5", fault)
    try:
        until(lambda: len(card_of(divvy, 5)["events"]) > before, "divvyd heard of it")
        card = is_in(divvy, 5, state)
        assert cleared_by in (None, card["cleared_by"]) and card["takes_jobs"] == (state not in ("sick", "lost"))
        assert card_of(divvy, 0)["state"] == "ok"
        server.run_on()
    finally:
        server.box.machine.sim("fault", "gpu5", "none")
        divvy.run("health", "clear", "gpu5")
        is_in(divvy, 5, "ok")


@pytest.mark.slow
def test_a_card_whose_errors_nobody_reports_says_so(box: harness.Box) -> None:
    log = box.machine.folder / "root/dev/kmsg"
    box.machine.up("a100-80gb:3")
    for gpu, fault in ((0, "no-events"), (2, "lost")):
        box.machine.sim("fault", f"gpu{gpu}", fault)
    log.unlink()
    box.divvy.configure(CONFIG)
    box.divvy.start()
    card = is_in(box.divvy, 0, "unwatched")
    assert (card["cause"], card["takes_jobs"]) == ("unreported", True)
    assert card_of(box.divvy, 1)["state"] == "ok"
    log.touch()  # the simulator writes there
    box.machine.sim("fault", "gpu2", "none")
    log.unlink()
    until(lambda: len(box.divvy.json("gpus")["cards"]) == 3, "the lost card is back")
    is_in(box.divvy, 2, "ok")  # and the driver was asked for its errors, too
    is_in(box.divvy, 0, "unwatched")
    log.touch()
    is_in(box.divvy, 0, "ok")


@pytest.mark.slow
def test_an_error_that_the_kernel_logs_as_well_counts_once(server: Neighbours) -> None:
    divvy = server.divvy
    job = divvy.submit("--slice", "1g.10gb", "--output", "/dev/null", "--",
                       str(harness.PROGRAMS / "divvy-probe"), "--seconds", "1000")
    place = divvy.wait_state(job, "running")["place"][0]
    gpu, slice_ = place["gpu"], place["gi"]
    process = until(lambda: [one for one in divvy.json("gpus")["cards"][gpu]["processes"]
                             if one["gi"] == slice_], "it is on its slice")[0]
    server.box.machine.sim("fault", f"gpu{gpu}", f"xid:31@{slice_},pid={process['pid']}")
    until(lambda: any(event["pid"] for event in card_of(divvy, gpu)["events"]), "the log was read")
    assert [(event["pid"], event["gi"]) for event in card_of(divvy, gpu)["events"] if event["job"] == job] == [
        (process["pid"], slice_)]
    divvy.run("cancel", job)


# ---- cards that are taken out, and come back ----

def is_in(divvy: harness.Divvy, gpu: int, state: str) -> dict:
    return until(lambda: (card := card_of(divvy, gpu))["state"] == state and card, f"gpu{gpu} is {state}")


@pytest.mark.slow
def test_what_is_held_against_a_card_outlives_divvyd(server: Neighbours) -> None:
    divvy = server.divvy
    server.box.machine.sim("fault", "gpu1", "xid:95")
    since = is_in(divvy, 1, "sick")["since_wall_us"]
    divvy.kill()
    divvy.start()
    card = is_in(divvy, 1, "sick")
    assert card["cause"] == "xid"
    assert abs(card["since_wall_us"] - since) < 2_000_000, "one event, even if the kernel's log tells it first now"
    server.run_on()
    server.box.machine.sim("fault", "gpu1", "lost")
    is_in(divvy, 1, "lost")
    look(divvy)  # the XID alone makes it lost, but a reset shows only between two readings
    server.box.machine.sim("fault", "gpu1", "none")
    assert [event["over"] for event in is_in(divvy, 1, "ok")["events"] if event["number"] == 95] == ["a reset"]


@pytest.mark.root
def test_what_happens_while_the_disk_is_full_is_not_forgotten(box: harness.Box, machine: harness.Machine) -> None:
    state, divvy = box.divvy.root / "var/lib/divvy", box.divvy
    state.mkdir(parents=True)
    require("mounts")
    harness.run("mount", "-t", "tmpfs", "-o", "size=2M,mode=755", "none", state)
    try:
        divvy.configure(CONFIG)
        divvy.start()
        with open(state / "filler", "wb", buffering=0) as filler:
            for size in (65536, 4096, 512, 1):
                try:
                    while filler.write(b"x" * size) == size:
                        pass
                except OSError:
                    pass
        until(lambda: divvy.run("submit", "--gpus", "2", "--", "true", check=False).returncode, "there is no room left")
        machine.sim("fault", "gpu1", "xid:95")
        until(lambda: "gpu1 is sick" in divvy.said(), "it was heard of")
        assert divvy.run("submit", "--gpus", "2", "--", "true", check=False).returncode, "there is still none"
        (state / "filler").unlink()

        def written() -> bool:
            cards = divvy.ask("GET", "/v1/health")[1]["cards"]  # none, until they have been looked at again
            return any(card["gpu"] == 1 and card["events"] for card in cards)
        until(written, "it is written down")
        divvy.kill()
        divvy.start()
        assert is_in(divvy, 1, "sick")["cause"] == "xid"
        assert divvy.said().count("gpu1 is sick") == 1, "it is told once"
    finally:
        divvy.end()
        harness.run("umount", "--lazy", state)


def test_what_happens_while_no_divvyd_runs_is_read_in_the_kernels_log(box: harness.Box) -> None:
    box.machine.up("a100-80gb:4")
    divvy, sim = box.divvy, box.machine.sim
    divvy.configure(CONFIG)
    divvy.start()
    sim("fault", "gpu0", "xid:31")
    until(lambda: card_of(divvy, 0)["events"], "it is known")
    divvy.kill()
    sim("fault", "gpu1", "xid:95")
    divvy.start()
    assert is_in(divvy, 1, "sick")["cause"] == "xid"
    divvy.run("health", "clear", "gpu1")
    divvy.kill()
    divvy.start()
    sim("fault", "gpu2", "xid:95")
    is_in(divvy, 2, "sick")
    assert [len(card_of(divvy, gpu)["events"]) for gpu in range(4)] == [1, 1, 1, 0], "each is told once"
    assert card_of(divvy, 1)["state"] == "ok"


def test_a_clock_that_was_set_back_keeps_no_ill_card_in_use(box: harness.Box) -> None:
    clock = box.folder / "clock"
    clock.write_bytes(struct.pack("q", 40 * 86400))
    box.machine.up("a100-80gb:3")
    box.divvy.daemon_env = {"LD_PRELOAD": str(harness.BUILD / "tests/e2e/libwall_clock.so"), "WALL_CLOCK": str(clock)}
    box.divvy.configure(CONFIG)
    box.divvy.start()
    box.machine.sim("fault", "gpu0", "xid:95")
    is_in(box.divvy, 0, "sick")
    with open(clock, "r+b") as file:
        file.write(struct.pack("q", 0))
    box.machine.sim("fault", "gpu1", "xid:95")
    assert not is_in(box.divvy, 1, "sick")["takes_jobs"]


def test_a_reboot_clears_what_a_reset_does(server: Neighbours) -> None:
    divvy = server.divvy
    for gpu, xid in ((6, 95), (7, 999)):
        server.box.machine.sim("fault", f"gpu{gpu}", f"xid:{xid}")
        until(lambda: card_of(divvy, gpu)["state"] != "ok", "it is known")
    divvy.stop()
    with sqlite3.connect(divvy.root / "var/lib/divvy/divvy.db") as store:
        kept = json.loads(store.execute("SELECT value FROM meta WHERE key = 'health'").fetchone()[0])
        kept["boot"] = "another one"
        store.execute("UPDATE meta SET value = ? WHERE key = 'health'", [json.dumps(kept)])
    (server.box.machine.folder / "root/dev/kmsg").write_text("")  # another kernel, another log
    server.box.machine.sim("fault", "gpu5", "xid:95")
    divvy.start()
    assert is_in(divvy, 6, "ok")["events"][0]["over"] == "a reboot"
    assert not is_in(divvy, 5, "sick")["takes_jobs"], "that came after the boot, before divvyd"
    divvy.run("health", "clear", "gpu5")
    assert card_of(divvy, 7)["state"] == "suspect", "a person has to look at that"
    divvy.run("health", "clear", "gpu7")
    server.run_on()


@pytest.mark.slow
def test_a_card_that_hangs_comes_back_when_it_answers(server: Neighbours) -> None:
    server.box.machine.sim("fault", "gpu2", "hang")
    assert is_in(server.divvy, 2, "lost")["cause"] == "silent"
    server.run_on()
    server.box.machine.sim("fault", "gpu2", "none")
    is_in(server.divvy, 2, "ok")


def test_many_at_once_stay_in_use_and_somebody_is_asked(server: Neighbours) -> None:
    divvy = server.divvy
    for gpu in (3, 4, 5):
        server.box.machine.sim("fault", f"gpu{gpu}", "xid:119")
        until(lambda: card_of(divvy, gpu)["state"] == "sick", "it is known")
    assert [card_of(divvy, gpu)["takes_jobs"] for gpu in (3, 4, 5)] == [False, False, True]
    assert "divvy health out gpu5" in divvy.run("health").stdout
    cards = divvy.json("gpus")["cards"]
    assert [bool(cards[gpu]["quarantine"]) for gpu in (3, 4, 5)] == [True, True, False]
    assert (cards[5]["health"], cards[5]["health_state"]) == ("ok", "suspect")
    assert "   gpu5 is sick but still accepts jobs" in divvy.run("status").stdout, "a line of its own"
    divvy.run("health", "out", "gpu5")
    assert not card_of(divvy, 5)["takes_jobs"]
    divvy.run("health", "clear", "gpu3", "gpu4")
    divvy.run("pool", "gpu5", "queue")  # whoever gives it to the queue has looked at it
    assert [card_of(divvy, gpu)["state"] for gpu in (3, 4, 5)] == ["ok"] * 3


def test_an_owner_is_told_what_his_program_did(server: Neighbours) -> None:
    divvy, go = server.divvy, server.box.folder / "go"
    job = divvy.submit("--slice", "1g.10gb", "--output", "/dev/null", "--", "sh", "-c",
                       f"until [ -e {go} ]; do sleep 0.05; done; exit 3")
    place = divvy.wait_state(job, "running")["place"][0]
    server.box.machine.sim("fault", f"gpu{place['gpu']}", f"xid:31@{place['gi']}")
    until(lambda: met(divvy, place["gpu"], job), "it is written down")
    go.touch()
    assert divvy.wait(job)["exit_status"] == 3
    assert "its program caused XID 31 (GPU memory page fault)" in divvy.run("show", job).stdout
    assert "XID 31" in divvy.run("health", f"gpu{place['gpu']}").stdout


@pytest.mark.root
@pytest.mark.slow
def test_three_people_who_fail_on_one_slice_make_it_suspect(server: Neighbours) -> None:
    divvy = server.divvy
    places = []
    for user, xid in ((65531, 13), (65532, 31), (65533, 69)):
        job = divvy.submit("--slice", "2g.20gb", "--output", "/dev/null", "--", "sleep", "1000", user=user,
                           cwd="/")
        place = divvy.wait_state(job, "running")["place"][0]
        places.append((place["gpu"], place["gi"]))
        server.box.machine.sim("fault", f"gpu{places[0][0]}", f"xid:{xid}@{place['gi']}")
        until(lambda: met(divvy, places[0][0], job), "it is written down")
        divvy.run("cancel", job)
        divvy.wait(job)
    assert len(set(places)) == 1
    card = card_of(divvy, places[0][0])
    assert [part["state"] for part in card["slices"] if "2g" in part["where"]] == ["suspect"]
    assert card["state"] == "ok"
    divvy.run("health", "clear", f"gpu{places[0][0]}")


def test_an_empty_card_is_reset_where_that_is_allowed(box: harness.Box, machine: harness.Machine) -> None:
    env, resets = box.counting_reset()
    divvy = box.divvy
    divvy.configure(CONFIG + "health: {resets: on}\n")
    divvy.start(env=env)
    jobs = [divvy.submit("--slice", "1g.10gb", "--output", "/dev/null", "--", "sleep", "1000") for _ in range(2)]
    hit, neighbour = (divvy.wait_state(job, "running")["place"][0] for job in jobs)
    assert hit["gpu"] == neighbour["gpu"]
    machine.sim("fault", f"gpu{hit['gpu']}", f"xid:109@{hit['gi']}")
    is_in(divvy, hit["gpu"], "degraded")
    divvy.run("cancel", jobs[0])
    divvy.wait(jobs[0])
    assert resets() == [] and divvy.show(jobs[1])["state"] == "running"
    divvy.run("cancel", jobs[1])
    card = is_in(divvy, hit["gpu"], "ok")
    assert resets() == [card["uuid"]] and card["events"][0]["over"] == "a reset"
    assert divvy.wait(divvy.submit("--slice", "1g.10gb", "--output", "/dev/null", "--", "true"))["state"] == "completed"


@pytest.mark.slow
def test_a_fault_that_the_gpu_reports_gets_one_reset(box: harness.Box, machine: harness.Machine) -> None:
    env, resets = box.counting_reset()
    box.divvy.configure(CONFIG + "health: {resets: on}\n")
    divvy = box.divvy.start(env=env)
    for count in (1, 2):
        machine.sim("fault", "gpu1", "remap-pending")
        until(lambda: len(resets()) >= count, "the reset has begun")
        until(lambda: len(resets()) > count or card_of(divvy, 1)["state"] == "ok", "gpu1 is healthy")
        assert resets() == [card_of(divvy, 1)["uuid"]] * count


def test_a_reset_that_died_with_divvyd_is_done_again(box: harness.Box, machine: harness.Machine) -> None:
    env, resets = box.counting_reset()
    script = box.folder / "reset"
    script.write_text(script.read_text().replace("exec", f"until [ -e {box.folder}/go ]; do sleep 0.05; done\nexec"))
    divvy = box.divvy
    divvy.configure(CONFIG + "health: {resets: on}\n")
    divvy.start(env=env)
    machine.sim("fault", "gpu1", "xid:95")
    until(resets, "the reset has begun")
    divvy.kill()
    (box.folder / "go").touch()
    divvy.start(env=env)
    assert is_in(divvy, 1, "ok")["events"][0]["over"] == "a reset"
    assert len(resets()) == 2, "nobody knows what became of the first"
