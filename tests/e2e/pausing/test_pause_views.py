"""Each view shows a job that is paused off its GPU, and no figure counts that time as run time."""

import csv
import io
import json
import os
import pathlib
import signal
import subprocess

import pytest

import harness
import pausing
from harness import until
from pausing import QOS, Job
from web_process import WebProcess


def on_screen(divvy, *words):
    return harness.on_terminal([divvy.client, *map(str, words)], divvy.env, columns=220)


def slurm(divvy, program, *words):
    return harness.run(harness.PROGRAMS / "srun" / program, *words, env=divvy.env).stdout


def line_with(text, words):
    return next(line for line in text.splitlines() if words in line)


@pytest.mark.root
def test_the_views_say_for_whom_a_job_is_paused_and_until_when(box):
    divvy = pausing.start(box, config=QOS)
    training = Job(box, "training").ready()
    urgent = Job(box, "urgent", "--qos", "urgent").ready()
    training.says("it should continue at")
    top = on_screen(divvy, "top", "--once")
    shown, queue = divvy.run("show", training.id).stdout, divvy.run("queue").stdout
    for text in top, shown, queue, on_screen(divvy, "queue"), divvy.run("why", training.id).stdout:
        words = " ".join(text.split())
        assert f"paused for #{urgent.id}" in words and "it should continue at" in words, text
    assert "starts by" not in queue and "expected" not in shown
    assert f"paused off gpu0: #{training.id} root training" in top
    for text in divvy.run("gpus").stdout, on_screen(divvy, "gpus"):
        assert f"paused: #{training.id} root training" in text
        assert "cannot be changed" not in text
    assert slurm(divvy, "squeue", "-h", "-o", "%t", "-j", training.id).split() == ["S"]
    assert "1 running, 0 waiting, 1 paused" in divvy.run("status").stdout
    by_user = divvy.run("queue", "--by", "user").stdout.splitlines()
    counts = dict(zip(by_user[0].split(), line_with("\n".join(by_user), "root").split()))
    assert (counts["RUNNING"], counts["PAUSED"], counts["WAITING"]) == ("1", "1", "0")
    divvy.run("maintenance", "begin", "--no-wait")
    assert f"paused #{training.id} root training" in divvy.run("maintenance").stdout


def test_the_map_counts_the_paused_jobs_of_a_gpu(box):
    divvy = pausing.start(box, mode="shared")
    first, _ = (Job(box, name, "--gpu-mem", "4G", mem="2G").ready().paused() for name in ("one", "two"))
    for text in divvy.run("gpus").stdout, on_screen(divvy, "top", "--once"):
        assert "and 1 more" in line_with(text, f": #{first.id} root one")
    divvy.run("resume")
    until(lambda: "paused" not in divvy.run("gpus").stdout, "the map has no paused job")


def test_the_page_gets_the_paused_job_with_its_clock_stopped(box):
    divvy = pausing.start(box)
    training = Job(box, "training").ready().paused()
    with WebProcess(divvy) as web:
        web.log_in()
        gpu = web.get("/v1/inventory?overview=true").json()["cards"][0]
        job = web.get(f"/v1/jobs/{training.id}").json()
    assert (gpu["paused_count"], gpu["paused"]["job"]) == (1, training.id)
    assert job["state_word"] == "paused" and "has left gpu0" in job["reason_texts"]["en"]
    assert not job.get("limit_end_wall_us") and not job.get("run_since_wall_us")


def test_run_and_wait_outlast_a_pause(box):
    divvy = pausing.start(box)
    script = "until [ -e go ]; do sleep 0.05; done | divvy-probe --mem 2G --pattern --until-eof"
    options = {"env": divvy.env, "cwd": box.folder, "text": True, "stdin": subprocess.DEVNULL}
    options |= {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    with subprocess.Popen([divvy.client, "run", "--gpus", "1", "--", "sh", "-c", script], **options) as run:
        try:
            until(lambda: pausing.used_bytes(box) >= 2 * pausing.GIB, "it has its GPU memory")
            job = divvy.json("queue")["jobs"][0]["id"]
            divvy.wait_state(job, "running")
            divvy.run("pause", job)
            assert pausing.used_bytes(box) == 0
            waited = divvy.run("wait", "--timeout", "1s", job, check=False)
            assert waited.returncode != 0 and "paused" in waited.stdout + waited.stderr
            divvy.run("resume", job)
            (box.folder / "go").touch()
            output = run.communicate(timeout=harness.PATIENCE)[0]
        finally:
            run.kill()
    assert (run.returncode, "this job continues" in output) == (0, True), output


def pause_check(divvy):
    done = divvy.run("--json", "verify", check=False)
    report = json.loads(done.stdout)
    return done.returncode, report.get("pause") or next(p for p in report["promises"] if p["id"] == "pause")


def doctor(divvy):
    return divvy.run("doctor", "--verbose", check=False).stdout.replace("\n", " ")


def test_verify_reports_the_proof(box):
    divvy = pausing.start(box)
    _, check = pause_check(divvy)
    assert (check["result"], check["seen"]) == ("proved", "gpu0")
    assert "paused job" not in doctor(divvy)


def test_an_old_driver_is_no_failure(box):
    divvy = pausing.start(box, driver="570.86.15")
    status, check = pause_check(divvy)
    assert (status, check["result"]) == (0, "does not apply")
    assert "cannot leave its GPU: it needs driver 580" in divvy.run("verify").stderr
    report = json.loads(divvy.run("--json", "doctor", check=False).stdout)
    assert "driver 580" in str(report["unseen"]) and "pause" not in str(report["findings"])


def test_doctor_and_verify_report_a_failed_proof(box):
    box.machine.up("--driver", pausing.DRIVER, "rtx4090")
    box.machine.sim("fault", "gpu0", "checkpoint-corrupts")
    box.divvy.configure(pausing.CONFIG % "whole")
    divvy = box.divvy.start()
    until(lambda: pausing.proofs(divvy)[0]["result"] == "failed", "the proof has failed")
    status, check = pause_check(divvy)
    assert (status, check["result"]) == (16, "broken")
    assert "paused jobs do not leave gpu0" in " ".join(doctor(divvy).split())


def run_with_pause(training, move):
    """Runs for ten minutes, and is off its GPU for five hours."""
    move(600)
    training.paused()
    move(5 * 3600)


def test_the_records_leave_out_the_time_off_the_gpu(box):
    move = pausing.movable_clock(box)
    divvy = pausing.start(box, config="driver_timeout: 1d\n")
    training = Job(box, "training").ready()
    run_with_pause(training, move)
    divvy.run("requeue", training.id)
    divvy.wait_state(training.id, "pending")
    divvy.run("resume", training.id)
    until(lambda: training.events.count("start") == 2, "it runs again")
    run_with_pause(training.ready(), move)
    divvy.run("resume", training.id)
    training.continues().completes(starts=2)

    assert training.shown["ended_runs_us"] / 1e6 == pytest.approx(1200, abs=200)
    period = ("--to", "2099-01-01")
    rows = [line for line in divvy.run("history", *period).stdout.splitlines() if "training" in line]
    assert len(rows) == 2 and not any("5h" in row for row in rows), rows
    table = divvy.run("history", "--csv", *period).stdout
    for row in csv.DictReader(io.StringIO(table)):
        assert float(row["off_gpu"]) == pytest.approx(5 * 3600, abs=200)
    fields = slurm(divvy, "sacct", "-nPX", "-j", training.id, "-o", "ElapsedRaw,Suspended").strip().split("|")
    assert int(fields[0]) == pytest.approx(600, abs=200) and fields[1].startswith("05:0")
    (box.folder / "trace.csv").write_text(table)
    (box.folder / "trace.json").write_text(divvy.run("--json", "history", *period).stdout)
    for trace in "trace.csv", "trace.json":
        replayed = divvy.json("replay", "--gpus", 1, "--per-job", box.folder / trace)["policies"][0]["per_job"]
        assert [row["completion_s"] - row["wait_s"] for row in replayed] == pytest.approx([600, 600], abs=200), replayed


def test_a_job_that_loses_its_supervisor_is_not_charged_for_its_pause(box):
    move = pausing.movable_clock(box)
    divvy = pausing.start(box, config="driver_timeout: 1d\n")
    training = Job(box, "training").ready()
    run_with_pause(training, move)
    task = divvy.json("gpus")["cards"][0]["paused"]["pid"]
    supervisor = int(pathlib.Path(f"/proc/{task}/stat").read_text().rpartition(") ")[2].split()[1])
    assert pathlib.Path(f"/proc/{supervisor}/comm").read_text() == "divvy-supervise\n"
    os.kill(supervisor, signal.SIGKILL)
    assert divvy.wait(training.id)["state"] == "lost"
    held = sum(line["held_card_hours"] for line in divvy.json("usage")["lines"])
    assert held * 3600 == pytest.approx(600, abs=200)
