"""Services and weekly bookings follow their owner's rights, and outlast a user directory that is down."""
import contextlib
import json
import pathlib
import sqlite3

import pytest

import clocks
import harness
from harness import until
from services import Services, free_port
from user_directory import Directory

pytestmark = [pytest.mark.root, pytest.mark.slow]

ANNA = 20001
LAB, DATA = 30001, 30002
CONFIG = """\
cards: {default: {pool: queue, mode: whole}}
accounts: {lab: {groups: [lab]}}
"""
MISSING = "user anna no longer exists, or the user directory is down"
RIGHTS = "services: {users: [anna]}\nbookings: {per_user: 1, weekly: true}\n"


class Site:
    """One GPU, and a user in two groups."""

    def __init__(self, box):
        box.machine.up("a100-80gb:1")
        self.clock = clocks.Clock(box)
        self.directory = Directory(box)
        self.directory.write("passwd", anna=ANNA)
        self.directory.write("group", lab=LAB, data=DATA)
        self.directory.members(anna=[LAB, DATA])
        self.home = box.folder / "home"
        self.home.mkdir()
        self.home.chmod(0o777)
        self.divvy = box.divvy
        self.divvy.configure(CONFIG + RIGHTS)
        self.divvy.start()
        self.chat = Services(self.divvy).new()

    def as_anna(self, *words):
        harness.run("setpriv", f"--reuid={ANNA}", f"--regid={ANNA}", f"--groups={LAB},{DATA}", self.divvy.client,
                    *words, env=self.divvy.env, cwd=self.home)

    def start_chat(self, **keys):
        self.as_anna("service", "apply", self.chat.write(gpus=1, log=str(self.home), **keys))

    def expect(self, true, what):
        """Waits for it, while divvyd's cached lookups expire."""
        self.clock.move(61)

        def there():
            self.clock.move(1)
            return true()
        return until(there, what, every=0.1)

    def groups_of_replica(self):
        self.chat.wait_ready(1)
        status = pathlib.Path(f"/proc/{self.chat.get().json()['pid']}/status").read_text()
        return [int(gid) for gid in status.split("Groups:")[1].split("\n")[0].split()]

    def groups_of_next_replica(self):
        job = self.chat.replicas()[0]["job"]
        self.divvy.run("cancel", job)
        self.chat.wait_replica(1, "ready", after_job=job)
        return self.groups_of_replica()

    def wait_for_lookup_of_groups(self):
        def is_saved():
            with contextlib.closing(sqlite3.connect(f"file:{self.divvy.root}/var/lib/divvy/divvy.db?mode=ro", uri=True)) as db:
                return db.execute("SELECT 1 FROM meta WHERE key = ? AND instr(value, ?)", (f"member {ANNA}", str(DATA))).fetchone()
        until(is_saved, "divvyd has asked the directory for the owner's groups")

    def departed(self):
        findings = json.loads(self.divvy.run("doctor", "--json", check=False).stdout)["findings"]
        return [(one["what"], *one["next"]) for one in findings if one["id"] == "departed-owner"]

    def suspended(self):
        return self.divvy.ask("GET", "/v1/bookings")[1]["bookings"][0]["suspended"]


def test_a_replica_gets_only_the_groups_that_the_directory_still_lists(box):
    site = Site(box)
    blocker = site.divvy.submit("--gpus", "1", "--", "sleep", "600")
    site.start_chat()
    queued = site.chat.wait_replica(1, "waiting")["job"]
    site.wait_for_lookup_of_groups()
    site.directory.members(anna=[LAB])
    site.expect(lambda: site.divvy.known_state(queued) == "cancelled", "the queued job is replaced")
    site.divvy.run("cancel", blocker)
    assert site.groups_of_replica() == [LAB]
    for how in "groups-fail", "fails", "hangs":
        site.divvy.kill()
        site.directory.set(how)
        site.divvy.start()
        assert site.groups_of_next_replica() == [LAB], how


def test_a_replica_keeps_a_group_that_only_the_login_gives(box):
    site = Site(box)
    site.directory.members(anna=[LAB])
    site.start_chat()
    site.wait_for_lookup_of_groups()
    site.chat.wait_ready(1)
    assert site.groups_of_next_replica() == [LAB, DATA]
    site.divvy.kill()
    site.divvy.start()
    assert site.groups_of_next_replica() == [LAB, DATA]


def test_a_restore_does_not_return_a_group_to_a_newer_service(box):
    site = Site(box)
    site.divvy.run("backup", "create", "copy.db")
    site.start_chat()
    site.wait_for_lookup_of_groups()
    site.chat.wait_ready(1)
    site.directory.members(anna=[LAB])
    site.divvy.run("backup", "restore", "--yes", "copy.db")
    site.expect(lambda: site.groups_of_next_replica() == [LAB], "a new replica lacks the group")


def test_nothing_starts_for_an_owner_who_is_gone_or_lost_a_right(box):
    site = Site(box)
    site.start_chat()
    job = site.chat.wait_ready(1)[0]["job"]

    def expect_reason(words):
        site.expect(lambda: words in (site.chat.view()["reason"] or ""), f"show says: {words}")
        assert words in site.chat.run("restart", check=False).stderr

    site.directory.members(anna=[DATA])
    expect_reason("anna may not submit jobs")
    site.directory.write("passwd")
    expect_reason("user anna no longer exists")
    assert site.departed() == [(f"service chat cannot start replicas: {MISSING}", f"id {ANNA}")]
    site.divvy.run("cancel", job)
    site.chat.wait(lambda view: view["replicas"][0]["reason"] == MISSING, "the start is refused")
    site.directory.write("passwd", bert=ANNA)
    expect_reason("UID 20001 now belongs to bert")
    assert [command for _, command in site.departed()] == ["divvy service remove chat"]

    site.directory.write("passwd", anna=ANNA)
    site.directory.members(anna=[LAB, DATA])
    site.divvy.configure(CONFIG)
    site.divvy.run("reload")
    expect_reason("anna is no longer an operator or under services.users")
    assert site.divvy.json("queue")["jobs"] == []
    site.divvy.configure(CONFIG + RIGHTS)
    site.divvy.run("reload")
    site.expect(lambda: site.chat.replicas("ready"), "it starts again")
    assert site.departed() == []


def test_the_idle_service_of_a_departed_owner_gives_up_its_gpu(box):
    site = Site(box)
    site.start_chat(listen=free_port(), sleep_after="10m")
    site.chat.wait_ready(1)
    site.directory.write("passwd")
    site.expect(lambda: "no longer exists" in (site.chat.view()["reason"] or ""), "the owner is gone")
    site.clock.move(600)
    site.chat.wait(lambda view: view["state"] == "down" and not view["replicas"], "it sleeps for good")


def test_a_weekly_booking_is_suspended_while_its_holder_lacks_the_right(box):
    site = Site(box)
    site.as_anna("book", "--gpus", "1", "--time", "4h", "--weekly")
    job = site.divvy.submit("--gpus", "1", "--time", "1h", "-o", "/dev/null", "--", "true")
    assert "booked for anna" in site.divvy.show(job)["reason"]
    site.directory.members(anna=[DATA])
    assert site.expect(site.suspended, "it is suspended") == "anna is not in the account 'lab'"
    assert site.divvy.wait(job)["state"] == "completed"
    assert "suspended" in site.divvy.run("book", "list").stdout

    site.directory.members(anna=[LAB])
    site.expect(lambda: not site.suspended(), "it is in force again")
    site.directory.write("passwd", bert=ANNA)
    assert "now belongs to bert" in site.expect(site.suspended, "it is suspended")
    assert [command for _, command in site.departed()] == ["divvy book cancel 1"]
