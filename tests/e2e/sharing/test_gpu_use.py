"""Policies that depend on what jobs and other processes actually do on a GPU."""
import os
import pty
import re
import select
import shlex
import signal
import subprocess
import types

import pytest

import harness
from harness import until
from clocks import Clock
from prometheus_text import scrape
from queries import look
from reboots import Boots

PROBE = harness.PROGRAMS / "divvy-probe"
IDLE = "idle: {after: 2m, grace: 1m, then: end}"
END_UNMANAGED = "strangers: {end: {after: 1m}}"
JOINT = "with the user's other MPS jobs"
ANNA, BORIS = 23471, 23472


class Server:
    """divvyd on a clock that the test advances, and the processes that the test starts."""

    def __init__(self, box):
        self.box, self.divvy, self.sim = box, box.divvy, box.machine.sim
        self.clock = Clock(box)
        self.children = []

    def start(self, gpus, mode, config=""):
        self.box.machine.up(gpus)
        self.divvy.configure(f"cards: {{default: {{pool: queue, mode: {mode}}}}}\n{config}\n")
        return self.divvy.start()

    def submit(self, request, probe=""):
        return self.divvy.submit(*request.split(), "--output", self.box.folder / "out-%j", "--",
                                 PROBE, "-q", "--seconds", "6000", *probe.split())

    def spawn(self, *command, user=None, **streams):
        streams.setdefault("stdin", subprocess.DEVNULL)
        self.children.append(subprocess.Popen(command, env=self.divvy.env, user=user, group=user,
                                              cwd=self.box.folder, **streams))
        return self.children[-1]

    def unmanaged(self, name, mem, **more):
        return self.box.machine.program(name, "--mem", mem, **more)

    def interactive(self, request, script):
        """Starts job 1 with `divvy run`."""
        with open(self.box.folder / "out-1", "w") as out:
            return self.spawn(self.divvy.client, "run", *request.split(), "--", "sh", "-c", script,
                              stdin=subprocess.PIPE, stdout=out, stderr=out, bufsize=0)

    def output(self, job):
        return (self.box.folder / f"out-{job}").read_text()

    def await_use(self, processes, gib=0, load=0):
        """Waits until divvyd has seen gpu0 in that state, and returns its processes."""
        def reached():
            gpu = look(self.divvy)[0]
            return (len(gpu["processes"]) == processes and gpu["mem_used_bytes"] >= gib << 30
                    and (gpu["load_percent"] or 0) >= load and gpu["processes"])
        seen = until(reached, f"gpu0 has {processes} processes, {gib} GiB and {load} % load")
        self.divvy.wait_for_starts()
        return seen

    def advance(self, seconds, step=10):
        for _ in range(seconds // step):
            self.clock.move(step)
            look(self.divvy)

    def advance_until(self, condition, what, step=10):
        until(lambda: self.advance(step, step) or condition(), what)

    def gpu_of(self, job):
        return self.divvy.wait_state(job, "running")["addresses"][0].split("/")[0]

    def undisturbed(self, job):
        shown = self.divvy.show(job)
        return shown["state"] == "running" and shown["reason"] is None


@pytest.fixture
def server(box):
    it = Server(box)
    yield it
    for child in it.children:
        child.kill()
        child.wait()


@pytest.mark.parametrize("asks", ["--gpus 1", "--gpu-mem 6G"])
def test_a_busy_job_with_host_pids_is_neither_idle_nor_unmanaged(server, asks):
    divvy = server.start("rtx4090:1", "shared", IDLE)
    server.sim("fault", "gpu0", "host-pids")
    job = server.submit(asks, "--mem 4G --load 95")
    server.await_use(1, load=50)
    server.advance(240)
    assert server.undisturbed(job)
    assert "not a Divvy job" not in divvy.said() + divvy.run("gpus").stdout
    assert "--gpu-mem is not enforced" in divvy.run("status", "--json").stdout


def test_a_busy_job_with_host_pids_is_not_reported_as_always_idle(server):
    divvy = server.start("rtx4090:1", "whole")
    server.sim("fault", "gpu0", "host-pids")
    job = server.submit("--gpus 1", "--mem 4G --load 95")
    server.await_use(1, load=50)
    server.advance(40)
    divvy.run("cancel", job)
    divvy.wait(job)
    until(lambda: divvy.json("usage")["lines"][0]["parts"], "the GPU is released")
    [used] = divvy.json("usage")["lines"]
    assert used["seen_card_hours"] - used["idle_card_hours"] >= used["busy_card_hours"] > 0


def usage_of(divvy):
    """The only row of the table, by column."""
    titles, row = (line.split() for line in divvy.run("usage").stdout.splitlines())
    return dict(zip(titles, row))


def test_a_forgotten_notebook_is_idle_in_the_reports(server):
    divvy = server.start("rtx4090:1", "whole")
    job = server.submit("--gpus 1", "--mem 20G")
    server.await_use(1, gib=20)
    [before] = divvy.json("usage")["lines"]
    server.advance(240, step=10)
    [after] = divvy.json("usage")["lines"]
    assert 240 <= 3600 * (after["idle_card_hours"] - before["idle_card_hours"]) + 0.1, "with its first minute"
    assert after["idle_card_hours"] <= after["seen_card_hours"] + 1e-6
    assert usage_of(divvy)["IDLE"] == "100%" and divvy.json("report")["total"]["idle_gpu_hours"] > 0.066
    assert server.undisturbed(job)


@pytest.mark.root
def test_a_reboot_takes_no_hours_out_of_the_reports(server):
    boots = Boots(types.SimpleNamespace(box=server.box, divvy=server.divvy))
    divvy = server.start("rtx4090:1", "whole")
    job = server.submit("--gpus 1", "--mem 20G")
    server.await_use(1, gib=20)
    server.advance(200, step=20)
    boots.boot()
    divvy.start()
    assert divvy.wait(job)["state"] == "lost"
    total = divvy.json("usage", "--from", "2020-01-01", "--to", "2099-01-01")["lines"][0]
    assert total["parts"] == 1 and total["held_card_hours"] >= total["idle_card_hours"] > 120 / 3600


def test_the_unused_gpu_of_a_job_is_the_idle_one(server):
    divvy = server.start("rtx4090:2", "whole")
    server.submit("--gpus 2", "--mem 4G --load 90")
    server.await_use(1, load=50)

    def hours(key):
        lines = {line["key"]: line for line in divvy.json("usage", "--by", "gpu")["lines"]}
        return [lines[gpu][f"{key}_card_hours"] or 0 for gpu in ("gpu0", "gpu1")]
    before = hours("idle")
    server.advance(120, step=20)
    idle, busy = hours("idle"), hours("busy")
    assert idle[1] - before[1] > 0.033 > 10 * (idle[0] - before[0]) and busy[0] > busy[1] == 0


def test_a_short_pause_is_not_idle(server):
    divvy = server.start("rtx4090:1", "whole")
    server.submit("--gpus 1", "--mem 20G")
    server.await_use(1, gib=20)
    [before] = divvy.json("usage")["lines"]
    server.advance(10, step=5)
    [after] = divvy.json("usage")["lines"]
    assert after["idle_card_hours"] == before["idle_card_hours"] or after["held_card_hours"] > 1 / 60
    assert after["seen_card_hours"] > before["seen_card_hours"]


def test_a_slice_without_load_readings_is_neither_idle_nor_busy(server):
    divvy = server.start("a100-80gb:1", "auto")
    server.submit("--slice 3g.40gb", "--mem 20G")
    until(lambda: look(divvy)[0]["processes"], "the notebook has started")
    server.advance(300, step=10)
    assert (usage_of(divvy)["IDLE"], usage_of(divvy)["BUSY"]) == ("n/a", "n/a")
    assert divvy.run("usage", "--daily").stdout.split()[-2:] == ["n/a", "n/a"]
    assert divvy.run("usage", "--daily", "--csv").stdout.endswith(",,\n")


def train_beside_a_notebook(server, notebook, asks, load, ends_unseen=False):
    """The driver lists the host's PIDs, and the GPU is idle while the training starts. Returns the completed job."""
    divvy = server.start("rtx4090:1", "shared")
    server.sim("fault", "gpu0", "host-pids")
    server.unmanaged("python3", notebook)
    server.await_use(1)
    server.advance(10)
    training = f"{shlex.quote(str(PROBE))} -q --mem 5G --load {load} --seconds 6000"
    run = server.interactive(asks, f"read start; {training} & read end; kill $!")
    (job,) = until(lambda: divvy.json("queue", "--state", "running")["jobs"], "the job starts")[-1:]
    divvy.wait_state(job["id"], "running")
    look(divvy)
    run.stdin.write(b"\n")
    server.await_use(2, gib=5, load=load // 2)
    server.advance(100, step=1)
    if ends_unseen:
        divvy.kill()
    run.stdin.write(b"\n")
    if ends_unseen:
        until(lambda: list(divvy.root.glob("var/lib/divvy/jobs/*/exit")), "the job has ended")
        divvy.start()
    return divvy.wait_state(1, "completed")


@pytest.mark.slow
@pytest.mark.parametrize("asks, ends_unseen", [("--gpus 1", False), ("--gpu-mem 8G", False), ("--gpus 1", True)])
def test_a_busy_job_whose_load_is_unknown_is_not_recorded_as_idle(server, asks, ends_unseen):
    assert train_beside_a_notebook(server, "100M", asks, 95, ends_unseen)["exit"]["gpu_load_percent"] is None


@pytest.mark.slow
@pytest.mark.parametrize("notebook", ["100M", "2G"])
def test_auto_measures_a_busy_job_beside_a_notebook(server, notebook):
    job = train_beside_a_notebook(server, notebook, "--gpu-mem auto", 25)
    assert job["exit"]["gpu_load_percent"] > 0
    assert job["suggested_request"] == "--gpu-mem 7G"


@pytest.mark.root
def test_a_local_process_with_a_host_pid_is_not_killed(server):
    server.start("rtx4090:1", "whole", END_UNMANAGED)
    bystander = server.spawn("sleep", "600", user=ANNA)
    server.sim("fault", "gpu0", f"host-pids:{bystander.pid}")
    server.unmanaged("train", "4G")
    listed, = server.await_use(1)
    assert (listed["pid"], listed["uid"], listed["name"]) == (bystander.pid, None, "")
    server.advance(120)
    assert bystander.poll() is None


def test_a_job_is_not_charged_for_a_host_pid_that_equals_its_own(server):
    divvy = server.start("rtx4090:1", "shared")
    server.interactive("--gpu-mem 2G", "echo $$ > new; mv new pid; read line")
    until((server.box.folder / "pid").exists, "the job runs")
    server.sim("fault", "gpu0", f"host-pids:{int((server.box.folder / 'pid').read_text())}")
    server.submit("--gpu-mem 12G", "--mem 11G")
    server.await_use(1, gib=11)
    server.advance(20, step=1)
    assert server.undisturbed(1) and divvy.show(1)["share_used_bytes"] is None


def test_an_unresolved_process_that_outlives_a_job_blocks_the_gpu(server):
    divvy = server.start("rtx4090:1", "whole")
    server.sim("fault", "gpu0", "host-pids")
    first, second = (server.submit("--gpus 1") for _ in range(2))
    server.await_use(1)
    server.unmanaged("train", "8G")
    server.await_use(2)
    divvy.run("cancel", first)
    divvy.wait(first)
    assert look(divvy)[0]["hold"]["kind"] == "foreign" and divvy.show(second)["state"] == "pending"


@pytest.mark.slow
def test_idle_shares_are_found_by_the_load_of_their_processes(server):
    divvy = server.start("rtx4090:1", "shared", IDLE)
    busy = server.submit("--gpu-mem 4G", "--load 90")
    server.await_use(1, load=50)
    server.advance(600)
    usage, = divvy.json("usage", "--by", "card")["lines"]
    # The probe reaches less than its 90 % on a loaded host; test_usage_attribution.c has exact values.
    assert 0.2 < usage["busy_card_hours"] / usage["measured_card_hours"] <= 1
    server.sim("answer", "all", "nvmlDeviceGetProcessUtilization=NOT_SUPPORTED")
    idle = server.submit("--gpu-mem 4G")
    server.await_use(2)
    server.advance(240)
    assert server.undisturbed(busy) and server.undisturbed(idle), "the load cannot be attributed"
    server.sim("answer", "all", "none")
    server.advance_until(lambda: divvy.show(idle)["reason"], "the idle job is warned")
    until(lambda: "its GPU is idle; it will be cancelled in 1m" in server.output(idle), "its output has the warning")
    server.advance(80)
    assert divvy.wait(idle)["state"] == "cancelled" and server.undisturbed(busy)


def test_mps_jobs_have_one_load_and_are_not_idle_while_one_computes(server):
    divvy = server.start("rtx4090:1", "shared", IDLE)
    busy, waiting = (server.submit("--mps --gpu-mem 4G", probe) for probe in ("--load 60", ""))
    sliced, idle = (server.submit("--gpu-mem 4G", probe) for probe in ("--load 30", ""))
    server.await_use(5)

    def await_text(pattern, *command):
        until(lambda: look(divvy) and re.search(pattern, divvy.run(*command).stdout), f"{command} prints {pattern}")

    def loads():
        look(divvy)
        shares = {share["hold"]["job"]: share for share in divvy.json("gpus")["cards"][0]["shared"]["shares"]}
        return all(shares[job]["load_percent"] for job in (busy, sliced)) and shares
    shares = until(loads, "the computing jobs have a load")
    assert shares[busy]["load_percent"] == shares[waiting]["load_percent"] and shares[idle]["load_percent"] == 0
    assert {job for job, share in shares.items() if share.get("load_joint")} == {busy, waiting}
    await_text(r"; load [1-9]\d*%\n", "show", sliced)
    await_text(rf"; load [1-9]\d*% {JOINT}", "show", waiting)
    await_text(rf" 4096 +[1-9]\d* .*#{sliced} ", "gpus")
    until(lambda: sorted(labels.get("job_id", "") for labels, _ in scrape(divvy)["divvy_holder_utilization_ratio"]) ==
          ["", str(sliced), str(idle)], "the MPS jobs have one series together")

    server.advance_until(lambda: divvy.show(idle)["state"] != "running", "the idle job is stopped", step=20)
    assert all(server.undisturbed(job) for job in (busy, waiting, sliced))
    divvy.run("cancel", busy, sliced)
    await_text(rf"busy for [1-9]\d*% of the time {JOINT}", "show", busy)
    server.advance_until(lambda: divvy.show(waiting)["state"] != "running", "the idle client is stopped", step=20)
    assert "idle" in divvy.wait(waiting)["reason"]


@pytest.mark.slow
def test_the_load_of_mps_jobs_counts_once_in_the_usage(server):
    divvy = server.start("rtx4090:1", "shared")
    for _ in range(2):
        server.submit("--mps --gpu-mem 4G", "--load 100")
    server.await_use(3, load=50)
    server.advance(1200, step=20)
    usage, = divvy.json("usage", "--by", "card")["lines"]
    assert 0.1 < usage["busy_card_hours"] / usage["measured_card_hours"] < 0.6


def test_a_gpu_without_utilization_is_not_idle(server):
    server.start("rtx4090:1", "whole", IDLE)
    server.sim("answer", "all", "nvmlDeviceGetUtilizationRates=NOT_SUPPORTED")
    job = server.submit("--gpus 1")
    server.await_use(1)
    server.advance(240)
    assert server.undisturbed(job)


def test_low_cpu_use_only_warns_unless_a_threshold_is_set(server):
    divvy = server.start("a100-80gb:1", "auto", IDLE)
    server.interactive("--slice 1g.10gb", f"exec {PROBE} -q --seconds 6000")
    server.await_use(1)
    server.advance_until(lambda: "CPU use is below 5%\n" in server.output(1), "the client prints the warning")
    server.advance(120)
    assert divvy.show(1)["state"] == "running"
    assert "add 'cpu: 5' to 'idle'" in divvy.said()


@pytest.mark.slow
def test_an_interactive_job_is_warned_of_its_time_limit(server):
    divvy = server.start("rtx4090:1", "whole")
    client = server.interactive("--gpus 1 --time 4s", f"exec {PROBE} -q --seconds 6000")
    assert client.wait(harness.PATIENCE) == 124 and divvy.wait(1)["state"] == "timeout"
    assert server.output(1).count("this job will be stopped at its time limit in ") == 1


@pytest.mark.slow
def test_an_interactive_job_loses_only_the_process_that_grew(server):
    divvy = server.start("rtx4090:1", "shared")
    kernel = f"{PROBE} -q --seconds 6000 --mem"
    client = server.interactive("--gpu-mem 4G --gpu-mem-max 4G", f"{kernel} 3G & read line; {kernel} 2G; read line")
    first, = server.await_use(1, gib=3)
    server.advance(2, step=1)
    client.stdin.write(b"\n")
    second, = {p["pid"] for p in server.await_use(2, gib=5)} - {first["pid"]}
    server.advance_until(lambda: divvy.show(1)["reason"], "the job is warned", step=1)
    until(lambda: f"it will lose process {second} in 10s" in server.output(1), "the warning names the process")
    server.advance_until(lambda: f"process {second} was killed" in server.output(1), "it is killed", step=1)
    server.advance(20, step=1)
    assert server.await_use(1)[0]["pid"] == first["pid"] and server.undisturbed(1)
    client.stdin.write(b"\n")
    assert client.wait(harness.PATIENCE) == 0


@pytest.mark.slow
def test_memory_reserved_by_the_driver_is_not_free(server):
    divvy = server.start("t4:1", "shared")
    gpu = look(divvy)[0]
    usable_mib = (gpu["mem_total_bytes"] - gpu["meters"]["mem_reserved_bytes"]) >> 20
    client = server.interactive("--gpu-mem 2G --gpu-mem-max 2G",
                                f"{PROBE} -q --seconds 6000 --mem {usable_mib - 200}M; exit $?")
    assert client.wait(harness.PATIENCE) == 137
    ended = divvy.wait(1)
    assert (ended["state"], ended["reason_code"]) == ("oom", "over_share")
    assert "unless it drops" not in server.output(1), "a full GPU allows no grace period"


def test_jobs_do_not_start_in_memory_that_a_neighbour_took(server):
    divvy = server.start("rtx4090:2", "shared")
    server.sim("fault", "gpu0", "host-pids")  # so the neighbour is never killed
    greedy = server.submit("--gpu-mem 4G", "--mem 18G")
    server.await_use(1, gib=18)
    first, second = (server.submit("--gpu-mem 12G", "--mem 11G") for _ in range(2))
    assert server.gpu_of(first) == "gpu1"
    assert divvy.show(second)["state"] == "pending"
    divvy.run("cancel", greedy)
    assert server.gpu_of(second) == "gpu0"


def test_a_job_that_is_crowded_out_learns_the_cause(server):
    divvy = server.start("rtx4090:1", "shared", "kill_wait: 10m")
    client = server.interactive("--gpu-mem 12G", f"echo ready; read line; exec {PROBE} -q --mem 11G")
    until(lambda: "ready" in server.output(1), "the job runs")
    greedy = divvy.submit("--gpu-mem", "4G", "--", "sh", "-c",
                          f"trap '' TERM; exec {PROBE} -q --mem 18G --seconds 6000")
    server.await_use(1, gib=18)
    client.stdin.write(b"\n")
    ended = divvy.wait(1)
    assert ended["state"] == "failed"
    assert ended["reason"] == f"gpu0 may have run out of memory: #{greedy} was using 18.1 GiB with a GPU share of 4.0 GiB"
    waiting = divvy.show(server.submit("--gpu-mem 12G"))
    assert waiting["state"] == "pending"
    assert "gpu0 has 14.1 GiB more memory in use than its jobs requested" in waiting["reason"]


@pytest.mark.parametrize("load, expected", [(100, "gpu1"), (0, "gpu0")])
def test_a_share_avoids_a_busy_gpu(server, load, expected):
    server.start("rtx4090:2", "shared")
    server.submit("--gpu-mem 7G", f"--load {load}")
    server.await_use(1, load=load // 2)
    server.advance(310)  # for five minutes, a new batch job counts as busy
    assert server.gpu_of(server.submit("--gpu-mem 7G")) == expected


def test_a_whole_gpu_job_waits_only_for_the_share_ahead_of_it(server):
    divvy = server.start("rtx4090:2", "shared")
    server.submit("--gpu-mem 7G", "--load 100")
    server.await_use(1, load=50)
    before = divvy.submit("--gpus", "1", "--hold", "--", "true")
    share, whole = (server.submit(f"{asks} --dependency afterany:{before}") for asks in ("--gpu-mem 7G", "--gpus 1"))
    divvy.run("cancel", before)
    assert server.gpu_of(share) == "gpu1"
    assert server.gpu_of(server.submit("--gpu-mem 7G")) == "gpu0"
    divvy.run("cancel", share)
    assert server.gpu_of(whole) == "gpu1"


def test_array_tasks_spread_over_shared_gpus(server):
    divvy = server.start("rtx4090:2", "shared")
    server.submit("--gpu-mem 4G --array 0-3")
    until(lambda: [len(gpu["processes"]) for gpu in look(divvy)] == [2, 2], "each GPU has two tasks")


@pytest.mark.parametrize("limit, expected", [("1h", [0, 1, 2, 3]), ("7d", [0, 0, 1, 1])])
@pytest.mark.slow
def test_jobs_that_start_together_spread_within_the_long_jobs_limit(server, limit, expected):
    divvy = server.start("rtx4090:4", "shared", "long_jobs: {over: 4h, per_user: 50%}")
    before = divvy.submit("--hold", "--", "true")
    jobs = [server.submit(f"--gpu-mem 4G --time {limit} --dependency afterany:{before}") for _ in expected]
    divvy.run("cancel", before)
    assert sorted(map(server.gpu_of, jobs)) == [f"gpu{n}" for n in expected]


def test_jobs_run_beside_a_window_and_an_mps_server_but_not_its_clients(server):
    divvy = server.start("rtx4090:1", "whole")
    server.unmanaged("firefox", "40M", kind="graphics")
    server.unmanaged("nvidia-cuda-mps-server", "30M")
    assert not any(p["stranger"] for p in server.await_use(2))
    assert "It serves one user at a time" in divvy.run("status", "--json").stdout
    assert divvy.wait(divvy.submit("--gpus", "1", "--", PROBE))["state"] == "completed"
    client = server.unmanaged("train", "4G", kind="mps")
    assert [p["pid"] for p in server.await_use(3) if p["stranger"]] == [client.pid]
    assert divvy.show(server.submit("--gpus 1"))["state"] == "pending"


def test_jobs_run_beside_a_desktop_program_with_a_compute_context(server):
    divvy = server.start("rtx4090:1", "whole")
    server.unmanaged("gnome-remote-desktop-daemon", "200M", kind="compute+graphics")
    assert not server.await_use(1)[0]["stranger"]
    assert divvy.wait(divvy.submit("--gpus", "1", "--", PROBE))["state"] == "completed"
    renderer = server.unmanaged("blender", "6G", kind="compute+graphics")
    assert [p["pid"] for p in server.await_use(2, gib=6) if p["stranger"]] == [renderer.pid]
    assert divvy.show(server.submit("--gpus 1"))["state"] == "pending"


@pytest.mark.root
def test_another_user_on_a_leased_gpu_is_reported(server):
    divvy = server.start("rtx4090:1", "whole")
    divvy.run("lease", "gpu0", "--for", "nobody", "--time", "1h")
    server.unmanaged("holder", "1G", user=65534)
    intruder = server.unmanaged("train", "8G", user=BORIS)
    assert [p["pid"] for p in server.await_use(2) if p["stranger"]] == [intruder.pid]
    assert f"; pid {intruder.pid} train" in divvy.run("gpus").stdout
    until(lambda: f"pid {intruder.pid} train ({BORIS}) is not a Divvy job" in divvy.said(), "it is logged")


@pytest.mark.parametrize("asks", ["--gpus 1", "--slice 1g.10gb"])
def test_the_piped_table_shows_an_unmanaged_process_beside_a_job(server, asks):
    divvy = server.start("a100-80gb:1", "auto")
    job = server.submit(asks)
    server.await_use(1)
    process = server.unmanaged("train", "1G")
    server.await_use(2)
    row, = (line for line in divvy.run("gpus").stdout.splitlines() if f"pid {process.pid} train" in line)
    assert f"#{job} " in row and "is not a Divvy job" in row


@pytest.mark.root
@pytest.mark.slow
def test_every_termination_of_an_unmanaged_process_is_reported_to_its_user(server):
    divvy = server.start("rtx4090:1", "whole", "strangers: {end: {after: 1s}}")
    master, slave = pty.openpty()
    with open(master, "rb", buffering=0) as screen, open(slave, "rb"):
        os.chown(os.ttyname(slave), BORIS, -1)
        for _ in range(2):
            process = server.spawn(PROBE, "-q", "--seconds", "600", user=BORIS)
            until(lambda: look(divvy) and process.poll() == -signal.SIGTERM, "it is terminated")
            look(divvy)
            shown = b""
            while f"(pid {process.pid}) was terminated: it used gpu0".encode() not in shown:
                assert select.select([screen], [], [], harness.PATIENCE)[0], shown
                shown += screen.read(4096)


@pytest.mark.root
@pytest.mark.slow
def test_a_person_with_a_uid_of_systemds_dynamic_range_is_no_service(server):
    divvy = server.start("rtx4090:1", "whole", "strangers: {end: {after: 1s}}")
    *protected, persons = (server.spawn(PROBE, "-q", "--seconds", "600", user=uid) for uid in (0, 999, 63802))
    until(lambda: look(divvy) and persons.poll() == -signal.SIGTERM, "it is terminated")
    look(divvy)
    assert [process.poll() for process in protected] == [None, None]
