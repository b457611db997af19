"""A server whose GPUs Slurm schedules."""

import json
import os
import pwd

import harness
from terminal import Terminal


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


def test_doctor_accepts_a_request_that_divvys_sbatch_runs(box, divvy):
    script = box.folder / "job.sh"
    script.write_text("#!/bin/sh\n#SBATCH --gres=mig:2g.20gb:1\ndivvy-probe\n")
    assert "no resource" not in divvy.run("doctor", script, check=False).stdout
    harness.run(harness.PROGRAMS / "srun/sbatch", "--wait", script, env=divvy.env, cwd=box.folder)
