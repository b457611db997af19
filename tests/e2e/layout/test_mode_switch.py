"""A MIG mode switch or a reset that has begun runs to its end. If it does not, the GPU can be left without a driver."""

import json
import os
import pathlib
import shutil
import signal
import subprocess

import pytest

import harness
import host
from gpu_holders import in_mig_mode
from harness import until
from held_switch import HeldSwitch

pytestmark = [pytest.mark.slow, pytest.mark.unsanitized]
QUEUE = "cards: {default: {pool: queue, mode: auto}}\nnode: {cpus: off}\n"
WAITS = "waiting for a MIG mode change or a reset to end"
PARTED = "version: v1\nmig-configs:\n  a:\n  - {devices: [0], mig-enabled: true, mig-devices: {}}\n"


@pytest.fixture
def switch(box):
    box.machine.up("a100-80gb:2")
    return HeldSwitch(box)


def begin(box, switch, config="", env=None):
    """A job makes divvyd switch gpu0. Returns the job and the worker's PID."""
    box.divvy.configure(QUEUE + config)
    box.divvy.start(env=env)
    job = box.divvy.submit("--slice", "1g.10gb", "--card", "gpu0", "--", "divvy-probe", "-q")
    return job, switch.wait_until_begun()


def findings(box):
    return {
        found["id"]: found for found in json.loads(box.divvy.run("doctor", "--json", check=False).stdout)["findings"]
    }


def health_of_gpu0(box):
    return box.divvy.json("gpus")["cards"][0]["health_state"]


def has_gpu0_open(box, pid):
    node = str(box.machine.folder / f"root/dev/nvidia{box.machine.status()['cards'][0]['minor']}")
    return any(os.path.realpath(fd) == node for fd in pathlib.Path(f"/proc/{pid}/fd").iterdir())


@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGINT])
def test_a_stopped_divvyd_lets_the_switch_end_and_the_job_runs_afterwards(box, switch, how):
    job, worker = begin(box, switch)
    box.divvy.daemon.send_signal(how)
    os.kill(int(worker), how)  # as `pkill divvyd` does
    until(lambda: WAITS in box.divvy.said(), "divvyd is stopping")
    switch.finish()
    assert box.divvy.stop() == 0 and in_mig_mode(box.machine) == [0]
    until(lambda: not harness.lives(worker), "the worker has exited")
    box.divvy.start().wait_state(job, "completed")


def test_the_next_divvyd_leaves_the_gpu_alone_and_serves_the_other(box, switch):
    job, worker = begin(box, switch)
    box.divvy.kill()
    box.divvy.start()
    assert f"gpu0 is left alone for now: process {worker} is changing its MIG mode" in box.divvy.said()
    assert box.divvy.run("run", "--gpus", "1", "--", "divvy-probe", "-q").returncode == 0
    assert "card-switching" in findings(box) and "card-hangs" not in findings(box)
    if host.has("Landlock"):
        assert [str(pid) for pid in box.divvy.processes() if has_gpu0_open(box, pid)] in ([], [worker])
    switch.finish()
    assert box.divvy.wait_state(job, "completed")["attempt"] == 1
    assert "quarantined" not in box.divvy.said() and "hangs" not in box.divvy.said()
    assert in_mig_mode(box.machine) == [0] and "card-switching" not in findings(box)


def test_the_next_divvyd_knows_the_gpus_when_it_answers(box, switch):
    """It first waits for the old worker. With a running job, only a short wait for the driver follows."""
    box.divvy.configure(QUEUE)
    box.divvy.start()
    box.divvy.wait_state(box.divvy.submit("--gpus", "1", "--card", "gpu1", "--", "sleep", "1000"), "running")
    box.divvy.submit("--slice", "1g.10gb", "--card", "gpu0", "--", "true")
    switch.wait_until_begun()

    def gpus_in_first_answer():
        box.divvy.kill()
        box.divvy.launch()
        answer = until(lambda: box.divvy.run("status", "--json", check=False).stdout, "divvyd answers")
        return json.loads(answer)["cards"]

    assert any(gpus_in_first_answer() == 2 for _ in range(3))  # a busy machine can miss that short wait
    switch.finish()


def test_a_job_does_not_start_on_a_gpu_that_failed_while_it_was_prepared(box):
    box.machine.up("h100-80gb-sxm:2")
    switch = HeldSwitch(box)
    box.divvy.configure(QUEUE)
    divvy = box.divvy.start()
    job = divvy.submit("--slice", "1g.10gb", "--", "divvy-probe", "-q")
    switch.wait_until_begun()
    first = divvy.show(job)["place"][0]["gpu"]
    divvy.run("health", "out", f"gpu{first}")
    switch.finish()
    assert divvy.wait_state(job, "completed")["place"][0]["gpu"] == 1 - first


@pytest.mark.parametrize("restarted", [False, True])
def test_a_switch_that_hangs_is_reported_and_not_killed(box, switch, restarted):
    job, worker = begin(box, switch, "driver_timeout: 1s\n")
    if restarted:
        box.divvy.kill()
        box.divvy.start()
    until(lambda: f"gpu0 hangs: process {worker} is changing" in box.divvy.said(), "divvyd reports the hang")
    until(lambda: health_of_gpu0(box) != "ok", "the GPU has a fault")
    box.divvy.run("run", "--gpus", "1", "--", "divvy-probe", "-q")
    second = box.divvy.submit("--slice", "1g.10gb", "--card", "gpu1", "--", "divvy-probe", "-q")
    until(lambda: "reset of another GPU has not ended" in box.divvy.said(), "the switch of gpu1 is put off")
    box.divvy.run("cancel", second)
    assert "gpu0 responds again" not in box.divvy.said()
    switch.finish()
    box.divvy.wait_state(job, "completed")
    until(lambda: health_of_gpu0(box) == "ok", "the fault has cleared by itself")


def test_a_hung_switch_does_not_hold_up_a_stop_on_a_host(box, switch):
    begin(box, switch)
    assert box.divvy.stop() == 0 and "continues without divvyd" in box.divvy.said()
    switch.finish()
    assert in_mig_mode(box.machine) == [0]


def test_in_a_pod_divvyd_outlasts_the_switch(box, switch):
    """It is still there when the same divvyd on a host, stopped later, has given up."""
    begin(box, switch, env={"KUBERNETES_SERVICE_HOST": "kubernetes.invalid"})
    box.divvy.daemon.terminate()
    until(lambda: WAITS in box.divvy.said(), "divvyd is stopping")
    with harness.Box() as on_host:
        on_host.machine.up("a100-80gb:2")
        other = HeldSwitch(on_host)
        begin(on_host, other)
        on_host.divvy.stop()
        other.finish()
    assert box.divvy.daemon.poll() is None
    switch.finish()
    assert box.divvy.stop() == 0


@pytest.mark.parametrize("command", [("reload",), ("maintenance", "begin")], ids=lambda words: words[0])
def test_a_hung_switch_survives_the_replacement_of_the_workers(box, switch, command):
    begin(box, switch, "driver_timeout: 1s\n")
    until(lambda: "gpu0 hangs" in box.divvy.said(), "divvyd reports the hang")
    box.divvy.run(*command)
    switch.finish()
    assert in_mig_mode(box.machine) == [0]


@pytest.mark.parametrize("how", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
@pytest.mark.parametrize(
    "command", ["layout apply --yes parted.yaml --label a", "mig-parted apply -f parted.yaml -c a"]
)
def test_a_command_without_divvyd_obeys_a_signal_after_the_switch(box, switch, command, how):
    (box.folder / "parted.yaml").write_text(PARTED)
    with subprocess.Popen([box.divvy.client, *command.split()], env=box.divvy.env, cwd=box.folder) as running:
        try:
            switch.wait_until_begun()
            running.send_signal(how)
            assert "is changing its MIG mode" in box.divvy.json("gpus")["cards"][0]["trouble"]
            switch.finish()
            assert running.wait(harness.PATIENCE) == -how
        finally:
            running.kill()
    assert in_mig_mode(box.machine) == [0]
    box.divvy.run(*command.split(), cwd=box.folder)


def test_a_reset_runs_to_its_end_and_the_next_divvyd_waits_for_it(box):
    box.machine.up("a100-80gb:2")
    box.machine.sim("fault", "gpu0", "reset-required")
    script, held = box.folder / "reset", box.folder / "held"
    script.write_text(f'#!/bin/sh\ntouch {held}\nwhile [ -e {held} ]; do sleep 0.05; done\nexec divvy-sim reset "$1"\n')
    script.chmod(0o755)
    box.divvy.daemon_env = {"DIVVY_RESET_COMMAND": f"{script} {{uuid}}"}
    box.divvy.configure(QUEUE)
    job = box.divvy.start().submit("--slice", "1g.10gb", "--card", "gpu0", "--", "divvy-probe", "-q")
    until(held.exists, "the reset has begun")
    box.divvy.kill()
    assert "gpu0 is left alone for now" in box.divvy.start().said()
    held.unlink()
    assert box.divvy.wait_state(job, "completed")["attempt"] == 1


def test_a_reset_that_fails_while_a_cancelled_switch_is_undone_keeps_no_gpu_out_of_service(box):
    box.machine.up("a100-80gb")
    box.machine.sim("fault", "gpu0", "reset-required")
    script, held, resets = box.folder / "reset", box.folder / "held", box.folder / "resets"
    harness.write_program(
        script,
        f"""#!/bin/sh
echo >>{resets}
case $(wc -l <{resets}) in
    1) touch {held}; while [ -e {held} ]; do sleep 0.05; done ;;
    2) exit 1 ;;
esac
divvy-sim reset "$1" && divvy-sim fault gpu0 reset-required
""",
    )
    box.divvy.daemon_env = {"DIVVY_RESET_COMMAND": f"{script} {{uuid}}"}
    box.divvy.configure(QUEUE)
    job = box.divvy.start().submit("--slice", "1g.10gb", "--", "true")
    until(held.exists, "the reset has begun")
    box.divvy.run("cancel", job)
    held.unlink()
    until(lambda: "is not as it was" in box.divvy.said(), "the second reset has failed")
    for request in ("--slice", "1g.10gb"), ("--gpus", "1"):
        box.divvy.wait_state(box.divvy.submit(*request, "--", "divvy-probe", "-q"), "completed")


def test_a_killed_switch_keeps_no_gpu_out_of_service(box, switch):
    job, worker = begin(box, switch)
    box.divvy.kill()
    box.divvy.start()
    os.kill(int(worker), signal.SIGKILL)
    box.divvy.wait_state(job, "completed")


@pytest.mark.parametrize("gpus", [1, 2])
def test_doctor_gives_the_command_for_a_gpu_that_was_left_unbound(box, gpus):
    box.machine.up(f"a100-80gb:{gpus}")
    assert "card-unbound" not in findings(box)
    described = min((box.machine.folder / "root/proc/driver/nvidia/gpus").iterdir())
    shutil.rmtree(described)
    (box.machine.folder / "root/sys/bus/pci/devices" / described.name / "driver").unlink(missing_ok=True)
    assert findings(box)["card-unbound"]["next"] == [
        f"echo {described.name} | sudo tee /sys/bus/pci/drivers/nvidia/bind"
    ]
