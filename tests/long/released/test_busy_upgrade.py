"""An upgrade from the latest release and the guide's downgrade, while work runs.

tests/long/released/programs builds that release, names its build directory in DIVVY_RELEASED, and runs this.
"""

import os
import pathlib
import subprocess

import pytest

import harness
import pausing
from frozen_projects import Project
from services import Services, free_port, request
from shim_jobs import GIB, SHARED, total_seen

OLD = pathlib.Path(os.environ["DIVVY_RELEASED"]).resolve() / "src"
CONFIG = "mode_hold: 0s\ngpus:\n  default: {pool: queue, mode: whole}\nservices: {gpus: 1}\n"
QUIET = "--output", "/dev/null"
PROBE = harness.PROGRAMS / "divvy-probe"


def install(divvy, programs):
    divvy.programs, divvy.client = programs, programs / "divvy"


def upgrade(divvy):
    divvy.stop()
    install(divvy, harness.PROGRAMS)
    divvy.start()


def restore_the_upgrades_copy(divvy):
    copy = max((divvy.root / "var/lib/divvy/backup").glob("divvy.db.*"))
    divvy.run("backup", "restore", "--yes", copy)


class Work:
    """Jobs that count their starts, and run until they are given an exit status."""

    def __init__(self, box):
        self.divvy, self.folder = box.divvy, box.folder

    def submit(self, name, *options):
        script = "echo >>$0.starts; until [ -s $0.status ]; do sleep 0.1; done; exit $(cat $0.status)"
        return self.divvy.submit(*options, "--mem", "50M", "--cpus", "0.1", *QUIET, "--", "sh", "-c", script, name)

    def start(self, name, *options):
        job = self.submit(name, *options)
        self.divvy.wait_state(job, "running")
        return job

    def end(self, name, job, status=0):
        (self.folder / f"{name}.status").write_text(str(status))
        assert self.divvy.wait(job)["exit_status"] == status
        assert (self.folder / f"{name}.starts").read_text() == "\n"


@pytest.mark.root
def test_an_upgrade_and_the_guides_downgrade_while_work_runs(box):
    divvy, work, port = box.divvy, Work(box), free_port()
    box.machine.up("a100-80gb:4")
    divvy.configure(CONFIG)
    install(divvy, OLD)
    divvy.start()
    service = Services(divvy).apply(gpus=1, listen=port)
    replica = service.wait_ready(1)[0]["job"]
    divvy.run("book", "--gpus", "1", "--from", "now+24h", "--time", "1h")
    lasting, failing = work.start("lasting", "--gpus", "1", "--time", "1h"), work.start("failing")
    started_between = work.submit("started-between", "--dependency", f"afternotok:{failing}")
    ran_between, waiting = work.submit("ran-between", "--hold"), work.submit("waiting", "-d", f"afterok:{lasting}")

    def lasting_state():
        bookings = [(one["id"], one["from_wall_us"]) for one in divvy.json("book", "list")["bookings"]]
        job = divvy.show(lasting)
        assert bookings and request(port).json()["job"] == replica == service.wait_ready(1)[0]["job"]
        return bookings, job["state"], job["attempt"], job["start_wall_us"], divvy.show(waiting)["state"]

    before = lasting_state()
    upgrade(divvy)
    assert lasting_state() == before
    assert divvy.show(waiting)["hold"] is None
    assert divvy.run("attach", lasting, "--", "printenv", "DIVVY_JOB_ID").stdout == f"{lasting}\n"
    work.end("failing", failing, 3)
    divvy.run("release", ran_between)
    work.end("ran-between", ran_between)
    divvy.wait_state(started_between, "running")
    newer, lost = work.start("newer"), work.submit("lost", "--hold")
    divvy.run("lease", "gpu3", "--time", "1h")
    leases = [one["id"] for one in divvy.json("lease", "list")["leases"]]

    divvy.stop()
    divvy.programs = OLD
    assert divvy.launch().daemon.wait(harness.PATIENCE) == 1 and "newer Divvy" in divvy.said()
    restore_the_upgrades_copy(divvy)
    install(divvy, OLD)
    divvy.start()
    assert lasting_state() == before
    assert [one["id"] for one in divvy.json("lease", "list")["leases"]] == leases
    assert [divvy.show(job)["exit_status"] for job in (failing, ran_between)] == [3, 0]
    assert divvy.known_state(lost) is None and divvy.show(waiting)["hold"]
    divvy.run("release", "--after-restore")
    for name, job in ("newer", newer), ("started-between", started_between), ("lasting", lasting), ("waiting", waiting):
        work.end(name, job)
    assert divvy.submit(*QUIET, "--", "true") > lost
    divvy.run("backup", "create", box.folder / "copy.db")

    upgrade(divvy)
    assert divvy.show(newer)["state"] == "completed" and request(port).json()["job"] == replica


def test_a_job_that_the_release_has_suspended_stays_on_its_gpu(box):
    divvy = box.divvy
    box.machine.up("--driver", pausing.DRIVER, "rtx4090")
    divvy.configure(pausing.CONFIG % "whole")
    install(divvy, OLD)
    divvy.start()
    training = pausing.Job(box, "training").ready()
    divvy.run("pause", training.id)
    harness.until(training.is_stopped, "it is suspended")
    upgrade(divvy)
    waiting = pausing.Job(box, "waiting")
    training.says("keeps its resources")
    assert training.is_stopped() and training.is_on_gpu() and waiting.shown["state"] == "pending"
    divvy.run("resume", training.id)
    training.completes()
    waiting.completes()


def test_a_personal_queue_goes_back_as_its_guide_says(box):
    divvy, work = box.divvy, Work(box)
    box.machine.up("rtx4090")
    install(divvy, OLD)
    divvy.run("start")
    running = work.start("running", "--gpus", "1")
    waiting = work.submit("waiting", "--gpus", "1")
    install(divvy, harness.PROGRAMS)
    divvy.run("stop")  # as the guide says for an installation in another environment
    divvy.run("start")
    newer = work.start("newer")

    divvy.run("stop")
    copy = next(one["file"] for one in divvy.json("backup")["backups"] if one["kind"] == "migration")
    divvy.run("backup", "restore", "--yes", copy)
    install(divvy, OLD)
    divvy.run("start")
    divvy.run("release", "--after-restore")
    for name, job in ("newer", newer), ("running", running), ("waiting", waiting):
        work.end(name, job)


def start_release(box, gpus, config):
    box.machine.up(*gpus)
    box.divvy.configure(config)
    install(box.divvy, OLD)
    return box.divvy.start()


def test_a_preemption_keeps_its_grace_period_through_an_upgrade_and_a_downgrade(box):
    qos = 'qos: {normal: {priority: 1, preempts: [patient]}, patient: {preempt: "signal:USR1", grace: 1h}}\n'
    divvy = start_release(box, ["a100-80gb"], CONFIG + qos)
    script = "trap 'echo USR1 >>signals' USR1; trap 'echo TERM >>signals' TERM; touch on; until [ -e go ]; do sleep 0.1; done"
    job = divvy.submit("--gpus", "1", "--qos", "patient", *QUIET, "--", "sh", "-c", script)
    harness.until((box.folder / "on").exists, "it handles signals")
    urgent = divvy.submit("--gpus", "1", *QUIET, "--", "true")
    harness.until((box.folder / "signals").exists, "it is asked to stop")
    upgrade(divvy)
    assert divvy.show(job)["state"] == "ending"
    divvy.stop()
    restore_the_upgrades_copy(divvy)
    install(divvy, OLD)
    assert divvy.start().show(job)["state"] == "ending"
    upgrade(divvy)
    (box.folder / "go").touch()
    divvy.wait_state(job, "pending", "completed")
    divvy.run("release", "--after-restore")
    assert [divvy.wait(one)["attempt"] for one in (urgent, job)] == [1, 2]
    assert (box.folder / "signals").read_text() == "USR1\n"


def test_a_downgrade_keeps_the_services_and_leases_that_changed_after_the_upgrade(box):
    divvy = start_release(box, ["a100-80gb:4"], CONFIG.replace("whole", "auto").replace("{gpus: 1}", "{gpus: 3}"))
    services, ports = Services(divvy), {"restarted": free_port(), "updated": free_port()}
    restarted = services.apply("restarted", slice="1g.10gb", listen=ports["restarted"])
    restarted.wait_ready(1)
    upgrade(divvy)
    updated = services.apply("updated", gpus=1, listen=ports["updated"], keys="none")
    updated.wait_ready(1)
    updated.apply(server=("--version", "second"), gpus=1, listen=ports["updated"], keys="none")
    updated.wait(lambda view: [replica["version"] for replica in view["replicas"]] == [2], "it is updated")
    restarted.run("restart", "--wait", f"{harness.PATIENCE:.0f}s")
    divvy.run("lease", "gpu3", "--time", "1h")

    def lasting_state():
        replicas = [service.wait_ready(1)[0]["job"] for service in (restarted, updated)]
        return replicas, [one["id"] for one in divvy.json("lease", "list")["leases"]]

    before = lasting_state()
    divvy.stop()
    restore_the_upgrades_copy(divvy)
    install(divvy, OLD)
    divvy.start()
    assert lasting_state() == before
    assert [request(port).json()["job"] for port in ports.values()] == before[0]


def test_until_the_restart_the_doctor_names_both_versions(box):
    box.machine.up("rtx4090")
    divvy = box.divvy
    install(divvy, OLD)
    divvy.run("start")
    old = divvy.run("version").stdout.split()[1]
    install(divvy, harness.PROGRAMS)
    new = divvy.run("version").stdout.split()[1]
    findings = divvy.run("doctor", check=False).stdout
    assert (f"divvyd is version {old} and this command {new}" in findings) == (old != new)
    divvy.run("stop")
    divvy.run("start")
    assert "divvyd is version" not in divvy.run("doctor", check=False).stdout


def test_its_running_and_its_waiting_divvy_run_get_their_output_and_status(box):
    divvy = start_release(box, ["a100-80gb"], "mode_hold: 0s\ngpus: {default: {pool: queue, mode: auto}}\n")

    def run(job, state, *options, script):
        command = [OLD / "divvy", "run", *options, "--", "sh", "-c", script]
        client = subprocess.Popen(
            command, env=divvy.env, cwd=box.folder, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True
        )
        harness.until(lambda: divvy.known_state(job) == state, f"job {job} is {state}")
        return client

    running = run(1, "running", "--slice", "2g.20gb", script="until [ -e go ]; do sleep 0.1; done; echo first; exit 3")
    waiting = run(2, "pending", "--gpus", "1", script="echo second; exit 5")
    upgrade(divvy)
    assert [divvy.show(job)["state"] for job in (1, 2)] == ["running", "pending"]
    (box.folder / "go").touch()
    results = [(client.communicate(timeout=harness.PATIENCE)[0], client.returncode) for client in (running, waiting)]
    assert results == [("first\n", 3), ("second\n", 5)]


def test_its_service_gets_a_new_replica_behind_the_same_endpoint(box):
    divvy, port = start_release(box, ["a100-80gb:2"], CONFIG.replace("{gpus: 1}", "{gpus: 2}")), free_port()
    service = Services(divvy).apply(gpus=1, listen=port)
    replica = service.wait_ready(1)[0]["job"]
    endpoint = service.wait(lambda view: view["endpoint"]["listening"] and view["endpoint"]["job"], "it listens")
    upgrade(divvy)
    assert request(port).json()["job"] == replica
    service.run("restart", "--wait", f"{harness.PATIENCE:.0f}s")
    successor = service.wait_replica(1, "ready", after_job=replica)["job"]
    harness.until(lambda: request(port).json()["job"] == successor, "the successor answers")
    assert service.view()["endpoint"]["job"] == endpoint


def test_its_stalled_update_stays_held_and_its_endpoint_judges_the_next_ones(box):
    divvy, port = start_release(box, ["a100-80gb:2"], CONFIG.replace("{gpus: 1}", "{gpus: 2}")), free_port()
    keys = {"gpus": 1, "listen": port, "probe": "/health {}"}
    service = Services(divvy).apply(**keys)
    old = service.wait_ready(1)[0]["job"]
    service.wait(lambda view: view["endpoint"]["listening"], "it listens")

    def ask_until(true, what):
        service.wait(lambda view: request(port, "/", b"{}") and true(view), what)

    def only_ready(view):
        return view["state"] == "ready" and [replica["version"] for replica in view["replicas"]]

    assert request(port, "/", b"{}").status == 200
    service.apply(server=("--set", "broken"), **keys)
    ask_until(lambda view: view["update_stalled"], "the release has stopped the update")
    upgrade(divvy)
    assert service.view()["update_held"]
    service.run("undo")
    ask_until(lambda view: only_ready(view) == [1], "the update is undone")
    service.apply(server=("--set", "broken"), **keys)
    ask_until(lambda view: view["update_held"], "the next bad update is held")
    assert service.replicas("ready")[0]["job"] == old
    service.apply(server=("--version", "good"), **keys)
    ask_until(lambda view: only_ready(view) == [4], "a good update ends")


@pytest.mark.parametrize("driver", ["595.45.04", "615.71.09"])
def test_its_share_keeps_its_limit_and_can_grow(box, driver):
    divvy = start_release(box, ["--driver", driver, "rtx4090"], SHARED + "sharing: {shim: on}\n")
    hold = "--", PROBE, "--quiet", "--mem", "1G", "--seconds", "600"
    old = divvy.submit("--gpu-mem", "2G", "--gpu-compute", "0.5", *hold)
    divvy.wait_state(old, "running")
    held = divvy.submit("--hold", "--gpu-mem", "6G", "--gpu-compute", "0.3", "--", PROBE, "--json")
    upgrade(divvy)

    assert divvy.run("attach", old, "--", PROBE, "--mem", "5G", check=False).returncode != 0
    divvy.run("change", old, "--gpu-mem", "8G")
    divvy.run("attach", old, "--", PROBE, "--mem", "5G")
    divvy.run("release", held)
    assert divvy.wait(held)["place"][0]["guarantee_ppm"] == 300000
    assert total_seen(divvy.run("logs", held).stdout) == 6 * GIB
    shown = divvy.show(old)
    assert (shown["state"], shown["attempt"]) == ("running", 1)


def test_its_running_job_reads_the_submitted_files_and_returns_its_result(box):
    divvy = start_release(box, ["a100-80gb"], CONFIG)
    project = Project(divvy, box.folder / "project")
    script = f"until [ -e {box.folder}/go ]; do sleep 0.1; done; cat base.yaml >result"
    project.commit({"train.sh": script, "base.yaml": "submitted\n"})
    job = divvy.submit("--freeze", "--", "sh", "train.sh", cwd=project.path)
    divvy.wait_state(job, "running")
    (project.path / "base.yaml").write_text("edited\n")
    upgrade(divvy)
    (box.folder / "go").touch()
    assert divvy.wait(job)["state"] == "completed"
    assert (project.path / "result").read_text() == "submitted\n"
