"""Follows docs/admin/partitioning.md from watching to the comparison, with the page's own commands."""
import datetime
import json
import random
import re

import harness
from recorded_use import GIB, HOUR_US, add_hours, database, end_program, insert, noon_us, sample

PAGE = (harness.SOURCE / "docs/admin/partitioning.md").read_text()
STAND_INS = {"sudo": 'exec "$@"', "python3": "exec divvy-probe --json --mem 6G --seconds 600", "sacct": "cat sacct.txt"}


def blocks(heading: str) -> list[str]:
    section = PAGE.split(f"\n## {heading}")[1].split("\n## ")[0]
    return re.findall(r"^```sh\n(.*?)^```$", section, re.MULTILINE | re.DOTALL)


def follow(box: harness.Box, commands: list[str]) -> str:
    """`layout plan` exits with 10 if there is something to do."""
    home = box.folder / "home"
    home.mkdir(exist_ok=True)
    (home / "train.py").touch()
    for name, script in STAND_INS.items():
        harness.write_program(home / name, f"#!/bin/sh\n{script}\n")
    script = re.sub(r"^(divvy layout plan \S+)", r"\1 || test $? = 10", "".join(commands), flags=re.MULTILINE)
    return harness.run("bash", "-ec", script, cwd=home,
                       env={**box.divvy.env, "PATH": f"{home}:{box.divvy.env['PATH']}"}).stdout


def starts(last_day_ago: int) -> list[int]:
    """16 days in which jobs of an hour would keep two GPUs 92% busy."""
    end, draw = noon_us(last_day_ago), random.Random(1)
    return sorted(end - draw.randrange(16 * 24 * HOUR_US) for _ in range(16 * 44))


def repeat_session(divvy: harness.Divvy, last_day_ago: int) -> None:
    """Replaces the records with copies of the first session."""
    with database(divvy) as db:
        row = dict(db.execute("SELECT * FROM unmanaged_sessions").fetchone())
        db.execute("DELETE FROM unmanaged_sessions")
        db.execute("DELETE FROM ledger WHERE outside > 0")
        for number, start in enumerate(starts(last_day_ago)):
            user, gpu = f"user{number % 5}", number % 2
            insert(db, "unmanaged_sessions", {
                **row, "user": user, "allocation": json.dumps({**json.loads(row["allocation"]), "gpu": gpu}),
                "started_wall_us": start, "ended_wall_us": start + HOUR_US, "gpu_load_sum": 12, "gpu_load_count": 1})
            add_hours(db, start, user, gpu, outside=1, measured=1, busy=0.12)


def test_from_watching_to_the_comparison(box, machine):
    divvy = box.divvy
    divvy.configure("cards: {default: {pool: off, mode: whole}}\n")
    divvy.start()
    program = machine.program("train", "--mem", "6G")
    sample(divvy, 0, 6 * GIB)
    end_program(divvy, program)
    assert "UNMANAGED" in follow(box, blocks("1."))

    repeat_session(divvy, last_day_ago=1)
    advice = follow(box, blocks("2."))
    assert "unknown" in advice and "--gpu-mem 7G" in advice, advice
    assert {card["mode"] for card in divvy.json("gpus")["cards"]} == {"whole"}, "advice changes nothing"

    follow(box, blocks("3."))
    follow(box, blocks("3.")[-1:])
    for job in 1, 2:
        assert divvy.wait_state(job, "running")["place"][0]["profile"] == "1g.10gb"
        harness.until(lambda: "MIG-" in divvy.run("logs", job).stdout, "the job opens its slice")

    repeat_session(divvy, last_day_ago=14)
    rows = [line.split() for line in follow(box, blocks("4.")).splitlines()]
    held, = (row[-4:-2] for row in rows if row[:3] == ["Unmanaged,", "of", "available"])
    assert int(held[0].rstrip("%")) > 80 and held[1] == "0%"
    report = divvy.json("report", "--days", "14", "--compare")
    assert report["compared"]["total"]["utilization_percent"] == 12
    assert report["total"]["held_gpu_hours"] > 0 == report["compared"]["total"]["held_gpu_hours"]
    assert "Tenants per GPU" in (box.folder / "home/report.html").read_text()


def test_advice_from_sacct(box):
    def time(wall_us: int) -> str:
        return datetime.datetime.fromtimestamp(wall_us // 10**6).isoformat()
    rows = [re.search(r"-o (JobID\S+)", PAGE)[1].replace(",", "|")]
    free = [0, 0]  # when each pair of GPUs is
    for job, submit in enumerate(starts(1), 1):
        start = max(submit, free.pop(0))
        free.append(start + HOUR_US)
        times = f"{time(submit)}|{time(submit)}|{time(start)}|{time(start + HOUR_US)}"
        for task in range(2):
            rows += [f"{job}_{task}|anna|lab|{times}|02:00:00|cpu=4,gres/gpu=1,mem=8G|",
                     f"{job}_{task}.batch||lab|{times}||cpu=4,gres/gpu=1,mem=8G|gres/gpumem=6130M,gres/gpuutil=12"]
    follow(box, [])
    (box.folder / "home/sacct.txt").write_text("\n".join(rows))
    follow(box, blocks("Get advice without"))
    assert "1g.10gb" in (box.folder / "home/advice.yaml").read_text()
