"""What was released stays: programs, scripts, files and stored data of before go on working.

Each release has a directory with the baseline that `record` made from its programs. A new key,
word or option is fine; a missing one or a changed value fails, unless changes.yaml of that
release lists it. The last tests open the release's database, adopt its running job and restore its
backup.
"""
import fcntl
import json
import pathlib
import re
import shutil
import sqlite3
import struct
import subprocess
import time

import pytest

import harness
import host

HERE = pathlib.Path(__file__).resolve().parent
yaml = pytest.importorskip("yaml", reason="needs python3-yaml")
import abbreviations  # noqa: E402
import behaviour  # noqa: E402  (needs yaml)
import surface  # noqa: E402  (needs yaml)

RELEASES = [HERE / name for name in ("64b4e49", "25951cfe", "5fc1ebdd", "baa5cb93", "a5f721b2", "20566477", "59fe8d46",
                                      "4edab93f9")]
OLDEST, *BETWEEN, LATEST = RELEASES
SURFACE = json.loads((RELEASES[0] / "surface.json").read_text())
RELEASED_API = (RELEASES[0] / "openapi.yaml").read_text()
API = (harness.SOURCE / "docs/openapi.yaml").read_text()


def none(wrong):
    wrong = list(wrong)
    assert not wrong, "\n" + "\n".join(wrong)


def recorded(release, part):
    return json.loads((release / f"{part}.json").read_text())


def expected(release, part):
    """The recorded values, with the intended changes in their place."""
    values = recorded(release, part)[part]
    for name, value in yaml.safe_load((release / "changes.yaml").read_text()).get(part, {}).items():
        assert list(behaviour.differences(value, values[name])), f"{name} is not a change"
        values[name] = value
    return values


@pytest.fixture(params=[OLDEST, *(pytest.param(path, marks=pytest.mark.slow) for path in BETWEEN), LATEST],
                ids=lambda path: path.name)
def release(request):
    return request.param


@pytest.fixture(scope="module")
def todays_surface():
    return surface.read()


@pytest.fixture(scope="module")
def todays_inputs():
    with harness.Box() as box:
        return behaviour.inputs(box)


# ---- the lists ---------------------------------------------------------------------

@pytest.mark.root
def test_commands_take_and_print_what_they_did(release, todays_surface):
    released = recorded(release, "surface")
    if not host.has("pids controller"):  # then the list may be empty
        del released["answers"]["queue.jobs[].enforced[]"]
    none(surface.lost(released, todays_surface))


def test_abbreviated_options_keep_their_meaning(release, tmp_path):
    released = recorded(release, "surface")
    none(abbreviations.lost({**released["options"], **released.get("getopt", {})},
                            {**surface.read_options(), **abbreviations.getopt_options()}, tmp_path))


def test_input_gives_the_same_job(release, todays_inputs):
    """Refusals are compared with the latest release only: it has options that earlier ones lack."""
    original = recorded(release, "inputs")["inputs"]
    cases = {name: result for name, result in expected(release, "inputs").items()
             if original[name]["status"] == 0 or release == RELEASES[-1]}
    none(behaviour.differences(cases, todays_inputs))


@pytest.mark.root
def test_scripts_read_the_same_values(box):
    today = behaviour.outputs(box)
    for release in RELEASES[1:]:  # the first has no such record
        none(behaviour.differences(expected(release, "outputs"), today))


def test_routes_keys_types_and_words_of_the_api_are_there(release):
    none(surface.lost_api((release / "openapi.yaml").read_text(), API))


def test_a_divvy_of_the_release_can_read_every_answer(release):
    closed = recorded(release, "surface")["closed"]
    assert closed["keys"] or closed["words"]
    none(surface.lost_reader(closed, (release / "openapi.yaml").read_text(), API))


def test_divvy_yaml_and_layout_files_are_taken_with_each_key(release, tmp_path):
    none(surface.refused_files(release, tmp_path))


def test_a_changed_value_or_ambiguous_abbreviation_is_detected(tmp_path):
    before = behaviour.table([["ID"], ["1.1"]])
    assert not list(behaviour.differences(before, behaviour.table([["ID", "NEW"], ["1.1", "x"]])))
    assert list(behaviour.differences(before, behaviour.table([["ID"], ["1"]]))) == [
        '[row 1][0] is "1", was "1.1"']
    assert list(abbreviations.lost({"divvy queue": ["--all"]}, {"divvy queue": ["--all", "--account"]},
                                   tmp_path)) == ["divvy queue --a no longer means --all"]


def test_a_loss_is_seen():
    """The comparison itself, with one thing of each kind taken away."""
    def without(part, name, key=None):
        less = json.loads(json.dumps(SURFACE))
        holder = less[part][name] if key else less[part]
        del holder[key or name]
        return list(surface.lost(SURFACE, less))

    assert without("options", "divvy submit", "--slice") == ["divvy submit --slice is gone"]
    assert without("answers", "show.state") == ["show.state is gone"]
    assert without("statuses", "run: not found") == ["'run: not found' ends with None, did with 127"]
    assert "GET /v1/jobs 200.jobs[].request" in SURFACE["closed"]["keys"]
    shorter = RELEASED_API.replace("enum: [whole, slices, auto]", "enum: [whole, slices]")
    assert "GET /v1/inventory 200.cards[].mode lacks auto" in surface.lost_api(RELEASED_API, shorter)
    longer = RELEASED_API.replace("enum: [whole, slices, auto]", "enum: [whole, slices, auto, shared]")
    assert not list(surface.lost_api(RELEASED_API, longer))
    assert "GET /v1/inventory 200.cards[].mode can be shared, which the clients of before refuse" in \
        surface.lost_reader(SURFACE["closed"], RELEASED_API, longer)


# ---- the store and the job ------------------------------------------------------------

class Supervisor:
    """Holds the job folder as its supervisor does: by a lock on spec.json, until it ends."""

    def __init__(self, folder):
        self.folder = folder
        self.spec = open(folder / "spec.json", "r+")
        fcntl.fcntl(self.spec, fcntl.F_OFD_SETLK, struct.pack("hhqqi4x", fcntl.F_WRLCK, 0, 0, 0, 0))
        self.task = subprocess.Popen(["sleep", "1000"], stdin=subprocess.DEVNULL)
        started = json.loads((folder / "started").read_text())
        started["boot_id"] = boot_id()
        started["boot_us"] = time.clock_gettime_ns(time.CLOCK_BOOTTIME) // 1000
        started["supervisor"] = started["tasks"][0]["process"] = process(self.task.pid)
        (folder / "started").write_text(json.dumps(started))
        self.exit = json.loads((folder / "exit").read_text())
        (folder / "exit").unlink()

    def end(self):
        self.task.kill()
        self.task.wait()
        (self.folder / ".exit").write_text(json.dumps(self.exit))
        (self.folder / ".exit").rename(self.folder / "exit")
        self.spec.close()


def boot_id():
    return pathlib.Path("/proc/sys/kernel/random/boot_id").read_text().strip()


def process(pid):
    stat = pathlib.Path(f"/proc/{pid}/stat").read_text()
    return {"pid": pid, "start_ticks": int(stat.rpartition(")")[2].split()[19])}


def schema(path):
    """{table: (is it STRICT, {column: its type})}"""
    with sqlite3.connect(f"file:{path}?mode=ro", uri=True) as db:
        tables = db.execute("SELECT name, sql FROM sqlite_schema WHERE type = 'table'").fetchall()
        return {name: ("STRICT" in sql, {column[1]: column[2] for column in
                                         db.execute(f"PRAGMA table_info({name})")})
                for name, sql in tables}


def move_to_this_boot(path):
    """The store as it would be, had it been written here, a second ago at the latest."""
    now_us = time.clock_gettime_ns(time.CLOCK_BOOTTIME) // 1000 - 1_000_000
    with sqlite3.connect(path) as db:
        db.execute("UPDATE boots SET boot_id = ?", [boot_id()])
        for table, column in db.execute(
                "SELECT t.name, c.name FROM sqlite_schema t, pragma_table_info(t.name) c"
                " WHERE t.type = 'table' AND c.name LIKE '%boot_us'").fetchall():
            db.execute(f"UPDATE {table} SET {column} = min({column}, ?)", [now_us])


@pytest.fixture
def kept(box, release):
    """A Divvy that was upgraded while job 1 runs: the release's state, in this boot."""
    box.machine.up("a100-80gb:2", *["a2", "--vgpu", "mdev"] * (release / "state/vgpus.json").exists())
    box.divvy.configure("mode_hold: 0s\nretention: 3650d\nusage_retention: 3650d\n"
                        "qos:\n  urgent: {priority: 10}\n")
    lib = box.divvy.root / "var/lib/divvy"
    shutil.copytree(release / "state", lib)
    lib.chmod(0o755)
    (lib / "jobs").chmod(0o700)
    (lib / "divvy.db").chmod(0o600)
    (lib / "jobs/1.1").chmod(0o700)
    move_to_this_boot(lib / "divvy.db")
    supervisor = Supervisor(lib / "jobs/1.1")
    yield box.divvy, lib, supervisor
    supervisor.task.kill()
    supervisor.task.wait()


def facts(job):
    """What is so of a job for good, whatever happens around it."""
    names = ("id", "user", "uid", "account", "qos", "name", "state", "asks", "request", "tasks",
             "attempt", "limit_us", "submit_wall_us", "end_wall_us", "begin_wall_us", "hold",
             "dependency", "array", "preempted", "exit_status", "mem_bytes", "cpu_milli", "place")
    return {name: job[name] for name in names}


def check_services_bookings_and_vgpus(divvy, lib):
    def same(name, *keys):
        listed = json.loads((lib / f"{name}.json").read_text())[name]
        now = divvy.ask("GET", f"/v1/{name}")[1][name]
        assert listed and len(now) == len(listed)
        for was, one in zip(listed, now):
            none(behaviour.differences({key: was[key] for key in keys}, one))

    same("services", "name", "uid", "account", "state", "wanted", "version", "applied_wall_us", "spec")
    same("bookings", "id", "name", "uid", "account", "count", "profile", "length_us", "weekly")
    check_vgpus(divvy, lib)


def check_vgpus(divvy, lib):
    (vgpu,) = json.loads((lib / "vgpus.json").read_text())["gpus"][2]["vgpus"]
    divvy.run("vgpu", "restore")
    assert [one["uuid"] for one in divvy.machine.status()["cards"][2]["vgpu"]["vgpus"]] == [vgpu["uuid"]]


@pytest.mark.root
def test_the_store_opens_whole_and_its_job_goes_on(kept, release):
    divvy, lib, supervisor = kept
    before = schema(lib / "divvy.db")
    told = json.loads((lib / "jobs.json").read_text())["jobs"]
    divvy.start()
    harness.until(lambda: divvy.json("status")["cards_queue"], "the cards are seen")
    now = {job["id"]: job for job in divvy.json("queue", "--all")["jobs"]}
    for job in told:
        for place, was in zip(now[job["id"]]["place"] or [], job["place"] or []):
            for name in place.keys() - was.keys():
                del place[name]  # a later release says more
        assert facts(now[job["id"]]) == facts(job)
    assert now[1]["state"] == "running"
    month = time.strftime("%Y-%m", time.localtime(told[0]["submit_wall_us"] / 1e6))
    assert len(divvy.json("history", "--month", month)["jobs"]) == 6 + ("services" in before)
    if "leases" in before:
        assert "gpu1/2g.20gb@4" in divvy.run("lease", "list").stdout
        assert "sick" in divvy.run("health", "gpu0", check=False).stdout
    kept_layout, = divvy.json("layout", "status")["kept"]
    assert [piece["slice"] for piece in kept_layout["slices"]] == ["2g.20gb@4", "1g.10gb@6"]
    supervisor.end()
    assert divvy.wait(1)["exit_status"] == 128 + 9
    divvy.run("release", next(job["id"] for job in told if job["hold"]))
    if "services" in before:
        check_services_bookings_and_vgpus(divvy, lib)
    divvy.stop()
    assert has_todays_version(release) or list(lib.glob("backup/divvy.db.*")), "a downgrade needs a migration's copy"
    for table, (strict, columns) in schema(lib / "divvy.db").items():
        if table in before:
            assert strict == before[table][0], f"{table} was made anew"
            assert columns.items() >= before.pop(table)[1].items(), f"{table} lost a column"
    assert not before, "a table is gone"


def has_todays_version(release):
    """True for the latest release, until the next version is set."""
    version = re.search(r"^  version: '(.*)',$", (harness.SOURCE / "meson.build").read_text(), re.MULTILINE)[1]
    changes = (harness.SOURCE / "docs/reference/changes.md").read_text()
    return bool(re.search(rf"^\| \[{version}\]\S+ \| `{release.name[:8]}` \|$", changes, re.MULTILINE))


@pytest.mark.parametrize("release", RELEASES[3:], ids=lambda path: path.name)  # earlier ones have no copies
def test_its_backup_is_restored_with_its_copies_of_running_work(kept):
    """The services, the lease, the vGPU and the booking are newer than the backup. A booking has no copy."""
    divvy, lib, _ = kept
    copies = divvy.root / "run/divvy/records"
    copies.mkdir(mode=0o700, parents=True)
    for name, text in {**recorded(lib, "records"), "boot_id": boot_id()}.items():
        (copies / name).write_text(text)
    (backup,) = (lib / "backup").iterdir()
    move_to_this_boot(backup)
    assert [one["kind"] for one in divvy.json("backup", "list")["backups"]] == ["manual"]
    divvy.run("backup", "restore", "--yes")
    divvy.start()
    assert divvy.show(1)["state"] == "running"
    assert divvy.json("book", "list")["bookings"] == []
    assert "gpu1/2g.20gb@4" in divvy.run("lease", "list").stdout
    for service in recorded(lib, "services")["services"]:
        none(behaviour.differences({key: service[key] for key in ("wanted", "version", "spec")},
                                   divvy.json("service", "show", service["name"])))
    check_vgpus(divvy, lib)


def test_the_owners_of_stored_plans_keep_their_names():
    """They read like messages, but divvyd resumes an interrupted plan according to them."""
    program = (harness.PROGRAMS / "divvyd").read_bytes()
    owners = ("divvyd: layouts that are kept", "divvyd: profile discovery", "divvyd: what a reboot was waited for",
              "divvyd: a change that was cut short", "cleanup after a hang")
    assert [owner for owner in owners if owner.encode() + b"\0" not in program] == []
