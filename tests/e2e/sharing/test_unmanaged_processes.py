"""Programs on the cards that nobody started with Divvy."""
import csv
import io
import os
import pathlib
import pty
import signal
import subprocess
import time
import typing

import pytest

import harness
from harness import until
from host import require
from queries import end_without_quiet_time

SOMEBODY = 23456  # a user of whom this machine knows nothing
AWAY = 3  # seconds: longer than between two looks


class Strangers:
    """Programs on cards that no job started; all are gone when the test ends."""

    def __init__(self, divvy: harness.Divvy) -> None:
        self.divvy = divvy
        self.all: list[subprocess.Popen] = []

    def begin(self, uuid: str, name: str = "train", uid: "int | None" = SOMEBODY, mem: str = "8G",
              mark: str = "", root: str = "") -> subprocess.Popen:
        """One with that name, on that card or slice; `mark`: of a job's attempt, in the instance at `root`."""
        program = self.divvy.root / name
        if not program.exists():
            program.symlink_to(harness.PROGRAMS / "divvy-probe")
        env = {**self.divvy.env, "CUDA_VISIBLE_DEVICES": uuid, "DIVVY_ATTEMPT": mark,
               "DIVVY_ROOT": root or str(self.divvy.root)}
        self.all.append(subprocess.Popen([program, "--mem", mem, "--seconds", "600"], env=env, user=uid, group=uid,
                                         extra_groups=None if uid is None else [], stdin=subprocess.DEVNULL,
                                         stdout=subprocess.DEVNULL))
        return self.all[-1]

    def end(self) -> None:
        for one in self.all:
            one.kill()
            one.wait()


@pytest.fixture
def divvy(box: harness.Box, machine: harness.Machine) -> harness.Divvy:
    """The first card is in pool queue, the second in none."""
    hook = box.divvy.root / "hook"
    hook.write_text(f"#!/bin/sh\nenv | grep ^DIVVY_ | sort | tr '\\n' ' ' >> {box.divvy.root}/events\n"
                    f"echo >> {box.divvy.root}/events\n")
    hook.chmod(0o755)
    configure(box.divvy, "")
    box.divvy.start()
    box.divvy.run("pool", "gpu0", "queue")
    return box.divvy


@pytest.fixture
def strangers(divvy: harness.Divvy):
    them = Strangers(divvy)
    yield them
    them.end()


def configure(divvy: harness.Divvy, more: str) -> None:
    divvy.configure(f"mode_hold: 0s\nevent_hook: {divvy.root}/hook\n{more}")


def events(divvy: harness.Divvy) -> "list[dict[str, str]]":
    file = divvy.root / "events"
    lines = file.read_text().splitlines() if file.exists() else []
    found = [dict(word.split("=", 1) for word in line.split(" ") if "=" in word) for line in lines]
    return [one for one in found if one.get("DIVVY_EVENT") == "stranger"]


def card(divvy: harness.Divvy, number: int) -> dict:
    return divvy.json("gpus")["cards"][number]


def named(divvy: harness.Divvy, pid: int) -> bool:
    return any(p["pid"] == pid and p.get("stranger") for c in divvy.json("gpus")["cards"]
               for p in c["processes"] or [])


def outside(divvy: harness.Divvy, by: str = "user") -> "dict[str, float]":
    """Seconds of whole cards."""
    return {line["key"]: line["outside_card_hours"] * 3600 for line in divvy.json("usage", "--by", by)["lines"]}


@pytest.mark.root
@pytest.mark.smoke
def test_a_stranger_on_a_slice_has_that_slice_alone(divvy: harness.Divvy, strangers: Strangers) -> None:
    for _ in range(2):
        divvy.wait(divvy.submit("--slice", "3g.40gb", "-o", "/dev/null", "--", "true"))
    first = divvy.json("lease", "gpu0/3g.40gb@0")["parts"][0]
    divvy.run("lease", "end", "1")
    train = strangers.begin(first["uuid"])
    until(lambda: named(divvy, train.pid), "he is named")
    until(lambda: events(divvy), "the hook is told")
    event, = events(divvy)
    assert event["DIVVY_SLICES"] == "gpu0/3g.40gb@0" and event["DIVVY_PID"] == str(train.pid)
    assert event["DIVVY_USER"] == str(SOMEBODY) and event["DIVVY_PROGRAM"] == "train"
    assert f"gpu0/3g.40gb@0: pid {train.pid} train ({SOMEBODY}) is not a Divvy job" in divvy.said()
    assert f"pid {train.pid}" in divvy.run("gpus").stdout
    job = divvy.submit("--slice", "3g.40gb", "-o", "/dev/null", "--", "true")
    done = divvy.wait(job)
    assert done["state"] == "completed" and done["addresses"] == ["gpu0/3g.40gb@4"]
    both = divvy.submit("--slice", "3g.40gb:2", "-o", "/dev/null", "--", "true")
    assert divvy.show(both)["state"] == "pending" and "train" in divvy.show(both)["reason"]
    end_without_quiet_time(divvy, train)
    assert divvy.wait(both)["state"] == "completed", "what he had is free"


@pytest.mark.root
@pytest.mark.slow
def test_cards_in_no_pool_are_watched_and_paid_for(divvy: harness.Divvy, strangers: Strangers) -> None:
    uuid = card(divvy, 1)["uuid"]
    train = strangers.begin(uuid)
    until(lambda: outside(divvy).get(str(SOMEBODY), 0) > 1, "he uses it")
    ends: "list[typing.Callable[[], object]]" = [divvy.kill, divvy.stop]
    for end in ends:
        before = outside(divvy)[str(SOMEBODY)]
        end()
        time.sleep(AWAY)
        divvy.start()
        after = until(lambda: max(outside(divvy)[str(SOMEBODY)] - before, 0), "and goes on")
        assert after > AWAY - 0.01, "what he used while divvyd was away counts"
    used = outside(divvy, "card")["gpu1"]
    began = int(pathlib.Path(f"/proc/{train.pid}/stat").read_text().rsplit(")", 1)[1].split()[19])
    lived = float(pathlib.Path("/proc/uptime").read_text().split()[0]) - began / os.sysconf("SC_CLK_TCK")
    assert used <= lived + 0.02, "nothing is paid for twice"
    share, = (one for one in divvy.json("shares")["shares"] if one["user"] == str(SOMEBODY))
    assert share["used_card_us"] > 0
    row, = csv.DictReader(io.StringIO(divvy.run("usage", "--csv").stdout))
    assert float(row["outside_card_hours"]) > 0 and float(row["held_card_hours"]) == 0
    assert "OUTSIDE-H" in divvy.run("usage").stdout
    assert len(events(divvy)) == 1, "he is told of once"
    assert train.poll() is None


@pytest.mark.root
@pytest.mark.slow
def test_monitors_displays_and_whom_the_file_expects_are_none(divvy: harness.Divvy,
                                                              strangers: Strangers) -> None:
    divvy.stop()
    configure(divvy, f"strangers: {{expected: [netdata, {SOMEBODY + 1}]}}\n")
    divvy.start()
    uuid = card(divvy, 0)["uuid"]
    known = [strangers.begin(uuid, "Xorg", None, "100M"), strangers.begin(uuid, "nv-hostengine", None, "100M"),
             strangers.begin(uuid, "netdata", mem="100M"), strangers.begin(uuid, "service", SOMEBODY + 1, "100M")]
    until(lambda: len(card(divvy, 0)["processes"]) == 4, "all are there")
    assert not any(named(divvy, one.pid) for one in known)
    job = divvy.submit("--gpus", "1", "-o", "/dev/null", "--", "true")
    assert divvy.wait(job)["state"] == "completed", "jobs run beside them"
    false = strangers.begin(uuid, "nv-hostengine", mem="100M")
    until(lambda: named(divvy, false.pid), "a person's program is not a monitor, whatever its name")
    assert [int(event["DIVVY_PID"]) for event in until(lambda: events(divvy), "the hook is told")] == [false.pid]
    false.kill()
    false.wait()
    strangers.begin(uuid, "service", SOMEBODY + 1, "40G")
    until(lambda: (card(divvy, 0)["hold"] or {}).get("kind") == "foreign", "who uses much has the card for himself")
    assert len(events(divvy)) == 1


@pytest.mark.root  # a program of an ordinary user is never a monitor
@pytest.mark.slow
def test_a_monitor_keeps_no_lease(divvy: harness.Divvy, strangers: Strangers) -> None:
    strangers.begin(card(divvy, 1)["uuid"], "Xorg", None, "100M")
    until(lambda: card(divvy, 1)["processes"], "it is there")
    divvy.run("lease", "gpu1", "--time", "1s", "--end")
    until(lambda: not divvy.json("lease")["leases"], "it was given back")
    assert strangers.all[0].poll() is None, "it was not ended with the lease"


@pytest.mark.root
@pytest.mark.slow
def test_who_stays_is_told_on_his_terminal_and_ended(divvy: harness.Divvy, strangers: Strangers) -> None:
    divvy.stop()
    configure(divvy, "strangers: {end: {after: 3s}}\n")
    divvy.start()
    ours, his = pty.openpty()
    try:
        os.chown(os.ttyname(his), SOMEBODY, -1)
        watched = strangers.begin(card(divvy, 1)["uuid"])
        roots = strangers.begin(card(divvy, 1)["uuid"], uid=None)
        train = strangers.begin(card(divvy, 0)["uuid"])
        assert train.wait(harness.PATIENCE) == -signal.SIGTERM
        said = os.read(ours, 65536).decode()
    finally:
        os.close(ours)
        os.close(his)
    assert f"Your program train (pid {train.pid}) runs on gpu0 without a job" in said
    assert "divvy run --gpus 1 -- train" in said
    until(lambda: [e for e in events(divvy) if e["DIVVY_STATE"] == "ended"], "the hook is told")
    assert {e["DIVVY_PID"] for e in events(divvy) if e["DIVVY_STATE"] != "seen"} == {str(train.pid)}
    assert watched.poll() is None and roots.poll() is None, "in pool off nobody is ended"


@pytest.mark.slow
def test_what_a_job_left_behind_says_whose_it_was(divvy: harness.Divvy, strangers: Strangers) -> None:
    job = divvy.submit("--gpus", "1", "-o", "/dev/null", "--", "sleep", "600")
    divvy.wait_state(job, "running")
    left = strangers.begin(card(divvy, 0)["uuid"], uid=None, mark=f"{job}.1")
    shown = until(lambda: card(divvy, 0)["processes"], "he is there")
    assert not shown[0]["stranger"], "on the card of his job he is no stranger"
    divvy.run("cancel", str(job))
    until(lambda: named(divvy, left.pid), "then he is one")
    until(lambda: f"was started by job #{job}, which does not have this part" in divvy.said(), "his job is named")


@pytest.mark.slow
def test_a_job_on_the_card_of_others_is_a_stranger_there(divvy: harness.Divvy) -> None:
    """As it can be where jobs are not kept from the other cards."""
    divvy.stop()
    configure(divvy, "isolation: none\n")
    divvy.start()
    uuid = card(divvy, 1)["uuid"]
    job = divvy.submit("--gpus", "1", "-o", "/dev/null", "--", "env", f"CUDA_VISIBLE_DEVICES={uuid}",
                       harness.PROGRAMS / "divvy-probe", "--mem", "1G", "--seconds", "600")
    process = until(lambda: [p for p in card(divvy, 1)["processes"] if p["stranger"]], "it is named")[0]
    until(lambda: f"pid {process['pid']} divvy-probe" in divvy.said() and f"by job #{job}" in divvy.said(),
          "and so is the job")
    assert f"was started by #{job}" in divvy.run("gpus").stdout
    assert card(divvy, 1)["hold"]["kind"] == "foreign" and card(divvy, 0)["hold"]["job"] == job


@pytest.mark.slow
def test_a_job_of_another_instance_is_not_taken_for_one_of_ours(divvy: harness.Divvy, strangers: Strangers) -> None:
    job = divvy.submit("--hold", "--", "true")
    other = strangers.begin(card(divvy, 1)["uuid"], uid=None, mark=f"{job}.1", root="/home/anna/.local/state/divvy/0")
    until(lambda: named(divvy, other.pid), "it is named")
    shown = divvy.run("gpus").stdout
    assert f"pid {other.pid}" in shown and f"#{job}" not in shown


@pytest.mark.root
@pytest.mark.slow
def test_whoever_made_a_user_namespace_is_who_is_in_it(divvy: harness.Divvy, strangers: Strangers) -> None:
    """As in a container of podman: outside, its users have numbers that nobody has."""
    require("user namespaces")
    shell = ["unshare", "--user", "sh", "-c", 'echo; read go; exec setpriv --reuid=7 "$@"', "sh"]
    inside = subprocess.Popen([*shell, harness.PROGRAMS / "divvy-probe", "--mem", "1G", "--seconds", "600"],
                              env={**divvy.env, "CUDA_VISIBLE_DEVICES": card(divvy, 1)["uuid"]}, user=SOMEBODY,
                              group=SOMEBODY, extra_groups=[], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    strangers.all.append(inside)
    assert inside.stdin and inside.stdout
    if not inside.stdout.readline():
        pytest.skip("no user namespaces here")
    for kind in "uid", "gid":
        pathlib.Path(f"/proc/{inside.pid}/{kind}_map").write_text(f"0 {SOMEBODY} 1\n1 {10 * SOMEBODY} 1000\n")
    inside.stdin.write(b"\n")
    inside.stdin.close()
    event = until(lambda: events(divvy), "the hook is told")[0]
    assert event["DIVVY_USER"] == str(SOMEBODY) and event["DIVVY_PID"] == str(inside.pid)


@pytest.mark.slow
def test_who_listens_hears_of_them(divvy: harness.Divvy, strangers: Strangers) -> None:
    last = divvy.ask("GET", "/v1/events?timeout_ms=0")[1]["last"]
    train = strangers.begin(card(divvy, 1)["uuid"], uid=None)

    def changes() -> "list[str]":
        told = divvy.ask("GET", f"/v1/events?after={last}&timeout_ms=1000")[1]["events"]
        return [e["change"] for e in told if e["kind"] == "stranger" and e["pid"] == train.pid]
    until(lambda: changes() == ["seen"], "he is there")
    train.kill()
    train.wait()
    until(lambda: changes() == ["seen", "gone"], "he is gone")
