"""A server whose GPUs Slurm schedules."""

import datetime
import json
import os
import pwd

import pytest

import harness
from clocks import Clock
from recorded_use import add_hours, database, noon_us
from terminal import Terminal
from web_process import WebProcess


def start(box, config=""):
    box.machine.up("a100-80gb")
    box.divvy.configure(config)
    box.divvy.start().run("pool", "all", "slurm")
    return box.divvy


def test_a_users_first_job_is_listed_under_the_name(box):
    divvy = start(box)
    user = next(one for one in pwd.getpwall() if one.pw_uid not in (0, os.getuid()))
    request = {"count": 1, "kind": "slices", "profile": "2g.20gb"}
    for job in ("7", "8"):  # the plugin sends only the UID
        holder = {"kind": "slurm", "id": job}
        body = {"holder": {**holder, "uid": user.pw_uid}, "request": request}
        assert divvy.ask("POST", "/v1/leases", body)[0] == 200
        harness.until(
            lambda: divvy.json("lease")["leases"][0]["holder"]["user"] == user.pw_name, "the lease has the name"
        )
        assert divvy.ask("POST", "/v1/leases/return", holder)[0] == 200
    for key in ("user", "account"):
        assert [line["key"] for line in divvy.json("usage", "--by", key)["lines"]] == [user.pw_name]


@pytest.mark.slow
def test_usage_that_was_recorded_under_a_uid_joins_the_users_row(box):
    divvy = start(box)
    user = next(one for one in pwd.getpwall() if one.pw_uid not in (0, os.getuid()))
    nameless = str(max(one.pw_uid for one in pwd.getpwall()) + 4711)
    with database(divvy) as db:
        for days_ago, name, hours in (1, user.pw_name, 1), (1, user.pw_uid, 2), (2, user.pw_uid, 4), (1, nameless, 8):
            add_hours(db, noon_us(days_ago), str(name), 0, held=hours)
        db.execute("UPDATE ledger SET account = 'slurm'")

    def hours():
        lines = divvy.json("usage", "--by", "user", "--from", datetime.date.today() - datetime.timedelta(days=7))[
            "lines"
        ]
        return {line["key"]: line["held_card_hours"] for line in lines}

    harness.until(lambda: str(user.pw_uid) not in hours(), "the UID is gone")
    assert hours() == {user.pw_name: 7, nameless: 8}


@pytest.mark.parametrize("restart", [False, True])
def test_a_job_that_is_being_requeued_gets_no_slice(box, restart):
    clock = Clock(box)
    divvy = start(box)
    request = {"count": 1, "kind": "slices", "profile": "7g.80gb"}
    first, second = ({"kind": "slurm", "id": job} for job in ("7", "8"))

    def state(holder):
        return divvy.ask("POST", "/v1/leases", {"holder": holder, "request": request, "wait": True})[1]["state"]

    def deferred(holder):
        return divvy.ask("POST", "/v1/leases/defer", holder)[1]["deferred"]

    assert not deferred(first)
    harness.until(lambda: state(first) == "held", "the first job has the GPU")
    assert state(second) == "waiting"
    assert not deferred(first) and deferred(second)
    if restart:
        divvy.kill()
        divvy.start()
    divvy.ask("POST", "/v1/leases/return", first)
    assert state(second) == "waiting"
    clock.move(60)
    harness.until(lambda: state(second) == "held", "a job that Slurm has not requeued starts after all")


def test_it_shows_the_cluster_unless_it_has_a_queue(box):
    divvy = start(box, "cluster: slurm\n")
    for name in ("sinfo", "scontrol", "squeue", "sshare"):
        harness.write_program(box.folder / name, "#!/bin/sh\necho 'error: Slurm was asked' >&2; exit 1\n")
    env = {"PATH": f"{box.folder}:{divvy.env['PATH']}"}

    def asks_slurm():
        done = [divvy.run(*words, env=env, check=False) for words in (["top", "--once"], ["shares"])]
        terminal = Terminal(divvy, "gpus", **env)
        terminal.end()
        return ["Slurm was asked" in text for text in (*(one.stderr for one in done), terminal.seen)]

    assert asks_slurm() == [True] * 3
    assert json.loads(divvy.run("gpus", "--json", env=env).stdout)["cards"][0]["pool"] == "slurm"
    divvy.run("pool", "all", "queue")
    assert asks_slurm() == [False] * 3


@pytest.mark.smoke  # the build with ASan has no static programs
def test_top_and_the_page_get_the_gpus_of_all_nodes(box):
    divvy = start(box, "cluster: slurm\n")
    summary = json.dumps({"divvy": divvy.json("gpus")}, separators=(",", ":"))
    (box.folder / "nodes").write_text("".join(f"{name}|idle|unit:mem:8|{summary}\n" for name in ("north", "south")))
    harness.write_program(box.folder / "sinfo", '#!/bin/sh\ncat "${0%/*}/nodes"\n')
    harness.write_program(box.folder / "squeue", "#!/bin/sh\n")
    env = {"PATH": f"{box.folder}:{divvy.env['PATH']}", "COLUMNS": "150"}
    frame = divvy.run("top", "--once", env=env).stdout
    assert frame.count("gpu0 ") == 2 and "north" in frame and "south" in frame, frame
    with WebProcess(divvy, env=env) as web:
        nodes = web.log_in().get("/cluster/gpus").json()
    assert {name: len(node["cards"]) for name, node in nodes.items()} == {"north": 1, "south": 1}


@pytest.mark.parametrize("verb", ["ssh", "jupyter"])
def test_ide_says_that_it_does_not_work_on_a_cluster(box, verb):
    done = start(box, "cluster: slurm\n").run("ide", verb, "--gpus=1", check=False)
    assert done.returncode == 1 and "does not work on a Slurm cluster" in " ".join(done.stderr.split())


def test_doctor_accepts_a_request_that_divvys_sbatch_runs(box, divvy):
    script = box.folder / "job.sh"
    script.write_text("#!/bin/sh\n#SBATCH --gres=mig:2g.20gb:1\ndivvy-probe\n")
    assert "no resource" not in divvy.run("doctor", script, check=False).stdout
    harness.run(harness.PROGRAMS / "srun/sbatch", "--wait", script, env=divvy.env, cwd=box.folder)
