"""Shares with --gpu-mem-max borrow unreserved memory, and return it when another job needs it."""
import subprocess
import sys

import pytest

from growing_jobs import GIB, MECHANISMS, PROBE, SharedGpu
from harness import PROGRAMS, Api, on_terminal, until
from reference_server import Server

BORROWER = "--gpu-mem", "4G", "--gpu-mem-max", "20G"
GRACE = 600
# Holds 16 GiB of managed memory, until SIGUSR1 makes it free a quarter.
MANAGED = """
import ctypes as c, signal
signal.signal(signal.SIGUSR1, lambda *_: print("freed", cuda.cuMemFree_v2(block), flush=True))
cuda, context, block = c.CDLL("libcuda.so.1"), c.c_void_p(), c.c_uint64()
assert cuda.cuInit(0) == cuda.cuCtxCreate_v2(c.byref(context), 0, 0) == 0
assert not any(cuda.cuMemAllocManaged(c.byref(block), c.c_size_t(4 << 30), 1) for _ in range(4))
while True:
    signal.pause()
"""


def borrowed_metric(gpu):
    connection = Api(gpu.divvy.root / "run/divvy/divvyd.sock")
    connection.request("GET", "/metrics")
    lines = connection.getresponse().read().decode().splitlines()
    connection.close()
    return next(float(line.split()[-1]) for line in lines if line.startswith("divvy_card_shared_borrowed_bytes"))


def fixed(size):
    """The options of a share without the margin for growth, which under the driver's limits competes with borrowers."""
    return "--gpu-mem", size, "--gpu-mem-max", size


def recall(gpu, *options, waiting=("--gpu-mem", "10G")):
    """A borrower with 16 GiB in two blocks, and a job that waits for about 3 GiB of them."""
    borrower = gpu.start(*BORROWER, *options)
    borrower.allocate("12G")
    block = borrower.allocate("4G")
    waiter = gpu.submit(*waiting)
    borrower.await_output("must return")
    return borrower, block, waiter


@pytest.mark.parametrize("mechanism", ["polling", "driver", pytest.param("shim", marks=pytest.mark.smoke)])
def test_a_borrower_that_returns_memory_in_time_goes_on(box, mechanism):
    gpu = SharedGpu(box, mechanism)
    borrower, block, waiter = recall(gpu, "--recall-signal", "USR1")
    assert "recall signal USR1" in " ".join(gpu.divvy.run("show", borrower.id).stdout.split())
    assert "--recall-signal was not sent" in borrower.read("out"), "it would kill the probes"
    assert "may borrow up to a total of 20.0 GiB" in borrower.note
    assert "is requeued unless it returns the memory within 10m" in borrower.note
    warning = f"must return 3.1 GiB of borrowed memory on gpu0 for #{waiter.id}; it will be requeued at "
    for text in (borrower.read("out"), *(gpu.divvy.run(*verb).stdout for verb in (["show", borrower.id], ["queue"]))):
        assert warning in text and "unless it is down to 13.1 GiB" in text
    assert f"waiting for #{borrower.id} to return 3.1 GiB" in gpu.divvy.run("why", waiter.id).stdout
    assert waiter.show()["state"] == "preparing"
    assert borrower.show()["share_borrowed_bytes"] >> 30 == 12
    assert "4.0 GiB guaranteed, 12.2 GiB borrowed" in on_terminal([PROGRAMS / "divvy", "gpus"], gpu.divvy.env, columns=200)
    assert borrowed_metric(gpu) // GIB == 12
    borrower.free(borrower.allocate("2G"))  # the peak of its next step

    borrower.free(block)
    waiter.reach("running")
    gpu.until(lambda: "has returned enough" in gpu.divvy.notes(borrower.id), "it has a note")
    if mechanism != "polling":
        assert borrower.try_allocate("4G") is None, "that is guaranteed to the other job, which has not used it yet"
    waiter.allocate("9G")
    gpu.advance(2 * GRACE)
    assert (borrower.show()["state"], borrower.show()["attempt"], borrower.show()["reason"]) == ("running", 1, None)


@pytest.mark.slow
def test_a_borrower_is_requeued_after_its_whole_grace_period_across_restarts(box):
    gpu = SharedGpu(box, "driver")
    borrower, _, waiter = recall(gpu, waiting=fixed("10G"))
    gpu.advance(GRACE // 2)
    gpu.restart()
    gpu.advance(GRACE // 4)
    assert (borrower.show()["reason_code"], waiter.show()["state"]) == ("recall_requeues", "preparing")
    gpu.advance(GRACE // 4)
    waiter.reach("running")
    waiter.allocate("9G")
    gpu.until(lambda: borrower.show()["attempt"] == 2 and borrower.show()["state"] == "running", "it runs again")
    assert borrower.show()["preempted"]["by"] == waiter.id
    assert borrower.read("out").count("must return") == 1
    assert f"stopped: preempted for #{waiter.id}: it did not return 3.1 GiB" in borrower.read("out")
    assert borrower.try_allocate("14G") is None and borrower.try_allocate("12G")
    assert waiter.show()["attempt"] == 1


@pytest.mark.slow
@pytest.mark.unsanitized
def test_a_signal_lets_a_borrower_return_memory_that_only_the_shim_sees(box):
    gpu = SharedGpu(box, "shim")
    script = 'timeout 1h "$0" -c "$1" | tee log; exit 1'
    gpu.divvy.run("backup", "create", box.folder / "before.db")
    job = gpu.divvy.submit(*BORROWER, "--recall-signal", "USR1", "--", "sh", "-c", script, sys.executable, MANAGED)
    gpu.until(lambda: gpu.divvy.show(job).get("share_borrowed_bytes", 0) > 12 * GIB, "it borrows")
    gpu.divvy.run("backup", "restore", "--yes", box.folder / "before.db")  # the signal is in the job's directory too
    gpu.start("--gpu-mem", "10G").allocate("9G")
    until(lambda: (box.folder / "log").read_text() == "freed 0\n", "tee is alive")
    assert (gpu.divvy.show(job)["state"], gpu.divvy.show(job)["attempt"]) == ("running", 1)


@pytest.mark.slow
@pytest.mark.parametrize("mechanism, options", [("polling", ["--no-requeue"]), ("shim", [])])
def test_a_failure_during_a_recall_is_not_the_users(box, mechanism, options):
    gpu = SharedGpu(box, mechanism)
    script = f"[ ${{DIVVY_ATTEMPT#*.}} = 1 ] || exec sleep 600; {PROBE} --quiet --mem 16G --seconds 600; exit 3"  # the signal kills it
    job = gpu.divvy.submit(*BORROWER, *options, "--recall-signal", "programs:USR1", "--", "sh", "-c", script)
    gpu.until(lambda: gpu.divvy.show(job).get("share_borrowed_bytes", 0) > 12 * GIB, "it borrows")
    waiter = gpu.start("--gpu-mem", "10G")
    gpu.until(lambda: gpu.divvy.show(job)["state"] == "preempted" or gpu.divvy.show(job)["attempt"] == 2, "its attempt is over")
    shown = gpu.divvy.show(job)
    assert (shown["attempt"], shown["preempted"]["by"]) == (1 if options else 2, waiter.id)
    if options:
        assert shown["reason"] == f"it failed while its borrowed memory on gpu0 was recalled for #{waiter.id}"


@pytest.mark.slow
@pytest.mark.parametrize("mechanism", ["shim", "polling"])
def test_a_borrower_is_requeued_until_there_is_room_for_its_peak(box, mechanism):
    def is_requeued(times):
        shown = gpu.divvy.show(job)
        assert shown["state"] in ("preparing", "starting", "running", "ending", "pending")
        return shown["state"] == "pending" and shown["preempted"]["times"] == times

    gpu = SharedGpu(box, mechanism)
    script = (f"{PROBE} --quiet --mem 12G --seconds 600 & until [ -e step ]; do sleep 0.1; done; "
              f"[ ${{DIVVY_ATTEMPT#*.}} = 1 ] || exit 3; {PROBE} --quiet --mem 3G --seconds 600")
    job = gpu.divvy.submit(*BORROWER, "--", "sh", "-c", script)
    gpu.divvy.wait_state(job, "running")
    gpu.until(lambda: gpu.divvy.show(job).get("share_borrowed_bytes", 0) > 8 * GIB, "it borrows")
    other = gpu.start("--gpu-mem", "11G")
    assert gpu.divvy.show(job)["reason"] is None, "it need not return anything"
    (box.folder / "step").touch()
    gpu.until(lambda: is_requeued(2), "it has failed again, and waits")
    assert gpu.divvy.show(job)["preempted"]["by"] == other.id
    assert f"was recalled for #{other.id}" in " ".join(gpu.divvy.run("why", job).stdout.split())
    gpu.restart()
    gpu.advance(1)
    assert is_requeued(2), "a new divvyd continues the wait"
    gpu.advance(60)
    gpu.until(lambda: is_requeued(3), "it has tried again, and waits for two minutes")
    gpu.divvy.run("cancel", other.id)
    shown = gpu.divvy.wait(job)
    assert (shown["state"], shown["attempt"]) == ("failed", 4), "with room, a failure is its own"


@pytest.mark.slow
def test_a_job_that_has_not_borrowed_fails_on_its_own_account(box):
    gpu = SharedGpu(box, "shim")
    script = f"{PROBE} --quiet --mem 3G --seconds 600 & until [ -e step ]; do sleep 0.1; done; exit 7"
    job = gpu.divvy.submit(*BORROWER, "--", "sh", "-c", script)
    gpu.until(lambda: sum(gpu.held().values()) > 3 * GIB, "it allocates")
    gpu.until(lambda: gpu.divvy.show(job)["share_ceiling_bytes"] == 20 * GIB, "it may borrow")
    gpu.start("--gpu-mem", "19G")
    (box.folder / "step").touch()
    shown = gpu.divvy.wait(job)
    assert (shown["state"], shown["attempt"]) == ("failed", 1)


@pytest.mark.slow
def test_a_borrower_that_cannot_be_requeued_is_terminated(box):
    gpu = SharedGpu(box, "polling")
    borrower, _, waiter = recall(gpu, "--no-requeue")
    assert "is terminated unless" in borrower.note and "it will be terminated at" in borrower.read("out")
    gpu.advance(GRACE)
    assert borrower.reach("preempted")["reason_code"] == "recall_missed"
    gpu.divvy.run("cancel", waiter.id)
    gpu.divvy.wait(waiter.id)

    command = [PROGRAMS / "divvy", "run", *BORROWER, "--", PROBE, "--mem", "16G", "--seconds", "600"]
    with subprocess.Popen(command, env=gpu.divvy.env, text=True, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                          stderr=subprocess.PIPE) as client:
        gpu.until(lambda: sum(gpu.held().values()) > 16 * GIB, "the interactive job has its memory")
        waiter = gpu.submit("--gpu-mem", "10G")
        gpu.until(lambda: waiter.show()["expected_start_wall_us"], "the memory is recalled")
        gpu.advance(GRACE)
        waiter.reach("running")
        said = client.communicate()[1]
    assert client.returncode != 0 and "is terminated unless" in said and "it did not return" in said


@pytest.mark.slow
def test_a_warning_is_withdrawn_when_the_need_goes_away(box):
    gpu = SharedGpu(box, "polling", count=2)
    other = gpu.start("--gpu-mem", "22G")
    borrower, _, waiter = recall(gpu)

    def warned(expected):
        gpu.until(lambda: (borrower.show()["reason"] is not None) == expected, f"warned is {expected}")
    gpu.divvy.run("hold", waiter.id)
    warned(False)
    gpu.until(lambda: "the warning is withdrawn" in gpu.divvy.notes(borrower.id), "it has a note")
    gpu.divvy.run("release", waiter.id)
    warned(True)
    gpu.divvy.run("change", waiter.id, "--gpu-mem", "12G")
    assert waiter.reach("preparing")["addresses"] == ["gpu1/shared.12gb"]
    gpu.divvy.run("mode", "gpu1", "whole")
    waiter.reach("pending")
    warned(False)
    gpu.divvy.run("mode", "gpu1", "shared")
    warned(True)
    gpu.divvy.run("cancel", waiter.id)
    assert waiter.show()["state"] == "cancelled"
    warned(False)
    waiter = gpu.submit("--gpu-mem", "10G")
    warned(True)
    gpu.divvy.run("cancel", other.id)
    assert waiter.reach("running")["addresses"] == ["gpu0/shared.10gb"], "it takes the GPU that became free"
    warned(False)
    gpu.advance(2 * GRACE)
    assert (borrower.show()["state"], borrower.show()["attempt"]) == ("running", 1)


@pytest.mark.parametrize("mechanism", MECHANISMS[1:])
@pytest.mark.slow
def test_borrowers_together_never_get_what_is_guaranteed(box, mechanism):
    gpu = SharedGpu(box, mechanism)
    idle = gpu.start(*fixed("8G"))
    first, second = gpu.start(*BORROWER), gpu.start(*BORROWER)
    first.await_ceiling(7.5, 7.7)
    second.await_ceiling(7.5, 7.7)
    first.allocate("7G")
    first.await_ceiling(9, 9.3)
    second.await_ceiling(5.9, 6.2)
    gpu.divvy.kill()
    assert first.try_allocate("1G") and second.try_allocate("5G")
    assert first.try_allocate("2G") is None and second.try_allocate("2G") is None
    assert idle.try_allocate("7G")
    if mechanism == "shim":
        assert "8.2 GiB, free 0" in first.read("block3.out"), "the total is what the borrower uses"
    gpu.divvy.start()


def test_polling_ends_a_borrower_beyond_its_maximum_or_the_unreserved_memory(box):
    gpu = SharedGpu(box, "polling")
    gpu.start("--gpu-mem", "12G")
    intruder, greedy = gpu.start(*BORROWER), gpu.start("--gpu-mem", "2G", "--gpu-mem-max", "3G")
    greedy.allocate("4G")
    intruder.allocate("12G")
    for _ in range(16):
        gpu.advance(1)
    assert intruder.reach("oom")["reason_facts"][0]["max"] < 12 * GIB
    assert "with a limit of 3.0 GiB" in greedy.reach("oom")["reason"]


def test_memory_is_recalled_in_time_for_a_reserved_start(box):
    gpu = SharedGpu(box, "polling")
    # An interactive job, because the time limit of a batch job can grow.
    command = [gpu.divvy.client, "run", "--gpu-mem", "8G", "--time", "1h", "--", "sleep", "600"]
    box.machine.programs.append(subprocess.Popen(command, env=gpu.divvy.env, stdin=subprocess.DEVNULL))
    (leaving,) = until(lambda: gpu.divvy.json("queue", "--state", "running")["jobs"], "it runs")
    leaving = gpu.divvy.wait_state(leaving["id"], "running")
    borrower = gpu.start(*BORROWER, "--time", "9h")
    borrower.allocate("14G")
    waiter = gpu.submit("--gpu-mem", "16G", "--time", "1h")
    promised = waiter.show()["expected_start_wall_us"]
    assert abs(promised - leaving["start_wall_us"] - 3600e6) < 1e6
    gpu.advance(3600 - 2 * GRACE)
    assert borrower.show()["reason"] is None
    gpu.advance(GRACE - 20)
    borrower.await_output(f"for #{waiter.id}")
    assert waiter.show()["state"] == "pending"
    gpu.advance(GRACE)
    gpu.until(lambda: borrower.show()["preempted"], "the borrower is requeued")


@pytest.mark.parametrize("mechanism", MECHANISMS[1:])
@pytest.mark.slow
def test_each_task_borrows_on_its_own_gpu_and_one_missed_recall_requeues_all(box, mechanism):
    gpu = SharedGpu(box, mechanism, count=2)
    script = f"[ ${{DIVVY_ATTEMPT#*.}} = 1 ] || exec sleep 600; exec {PROBE} --quiet --mem $((DIVVY_TASK_ID ? 16 : 8))G --seconds 600"
    job = gpu.divvy.submit(*BORROWER, "--tasks", "2", "--", "sh", "-c", script)
    gpu.until(lambda: sorted(held // GIB for held in gpu.held().values()) == [8, 16], "both tasks have their memory")
    larger = gpu.divvy.show(job)["addresses"][1].split("/")[0]
    beside = gpu.start("--gpu-mem", "10G")
    assert not beside.show()["addresses"][0].startswith(larger) and gpu.divvy.show(job)["reason"] is None
    waiter = gpu.submit("--gpu-mem", "10G")
    gpu.until(lambda: f"of borrowed memory on {larger} " in (gpu.divvy.show(job)["reason"] or ""), "it is warned")
    gpu.advance(GRACE)
    waiter.reach("running")
    assert gpu.divvy.show(job)["preempted"]["by"] == waiter.id
    waiter.allocate("9G")
    beside.allocate("9G")


@pytest.mark.slow
def test_an_mps_borrower_is_requeued_without_harm_to_the_other_clients(box):
    gpu = SharedGpu(box, "shim")
    neighbor = gpu.start("--mps", "--gpu-mem", "4G")
    client = neighbor.allocate("1G")
    borrower = gpu.start("--mps", *BORROWER)
    borrower.allocate("16G")
    waiter = gpu.submit("--gpu-mem", "10G")
    borrower.await_output("must return")
    gpu.advance(GRACE)
    waiter.reach("running")
    waiter.allocate("9G")
    assert borrower.show()["preempted"]["by"] == waiter.id
    assert client in gpu.held() and neighbor.show()["attempt"] == 1


@pytest.mark.slow
def test_a_limit_that_the_driver_refuses_neither_blocks_a_job_nor_stays_wrong(box):
    gpu = SharedGpu(box, "driver")
    borrower = gpu.start(*BORROWER)
    borrower.await_ceiling(20, 20)
    box.machine.sim("fault", "gpu0", "no-memory-limits")
    waiter = gpu.submit(*fixed("10G"))
    until(lambda: gpu.advance(1) or waiter.show()["state"] != "preparing", "the job stops waiting")
    waiter.reach("running")
    assert f"cannot change the GPU memory limit of job {borrower.id}" in gpu.divvy.said()
    assert borrower.driver_limit() == 20 * GIB and borrower.show()["share_ceiling_bytes"] < 14 * GIB
    box.machine.sim("fault", "gpu0", "none")
    gpu.advance(10)
    borrower.await_ceiling(13, 14)


def test_the_option_needs_a_guarantee_and_a_shared_gpu(divvy):
    for options, words in ((["--gpu-mem-max", "8G"], "needs a guaranteed amount"),
                           (["--gpu-mem", "8G", "--gpu-mem-max", "4G"], "cannot be less than --gpu-mem"),
                           ([*BORROWER, "--recall-signal", "KILL"], "--recall-signal: 'KILL' is not a supported signal"),
                           ([*BORROWER, "--recall-signal", "USR1@1m"], "takes no time")):
        refused = divvy.run("submit", *options, "--", "true", check=False)
        assert refused.returncode != 0 and words in refused.stderr
    assert "has no effect without" in divvy.run("run", "--gpu-mem", "4G", "--recall-signal", "USR1", "--", "true").stderr
    assert "--gpu-mem-max has no effect" in divvy.run("run", *BORROWER, "--", PROBE, "--seconds", "0").stderr


@pytest.mark.slow
def test_lab_lends_memory_to_one_user_until_another_needs_it(box):
    with Server(box, "lab") as server:
        server.first_day(dict.fromkeys(("user1", "user2"), "nlp-lab"), modes={"gpu2": "shared"})
        server.shell("echo 'sharing: {shim: on, borrow_grace: 1s}' >>/etc/divvy/divvy.yaml; divvy reload\n"
                     "divvy pool gpu3 off")
        borrower = server.submit("user1", *BORROWER, "--card", "4090", memory="16G")
        assert server.gpus_of(borrower) == [2]
        until(lambda: server.divvy("show", borrower).get("share_borrowed_bytes", 0) > 12 * GIB, "it borrows")
        large = server.submit("user2", "--gpu-mem", "18G", "--card", "4090", memory="14G")
        assert server.gpus_of(large) == [2]
        assert server.divvy("show", borrower)["preempted"]["user"] == "user2"
        assert server.shell(f"divvy change {large} --gpu-mem 16G", "user1", check=False).returncode != 0
        server.shell(f"divvy change {large} --gpu-mem 16G", "user2")
        assert server.divvy("show", large)["addresses"] == ["gpu2/shared.16gb"]


@pytest.mark.slow
def test_rented_recalls_memory_that_only_the_shim_can_attribute(box):
    with Server(box, "rented", container=True) as server:
        server.first_day({"user1": "nlp-lab"}, modes={"gpu0": "shared"}, unproved=("neighbour", "no-more"))
        server.shell("echo 'sharing: {shim: on, borrow_grace: 1s}' >>/etc/divvy/divvy.yaml; divvy reload")
        gpus = server.divvy("gpus")["cards"]
        for other in range(1, len(gpus)):
            server.shell(f"divvy pool gpu{other} off")
        gib = gpus[0]["shared"]["room_bytes"] // GIB
        borrower = server.submit("user1", "--gpu-mem", "4G", "--gpu-mem-max", f"{gib}G", memory=f"{gib - 4}G")
        until(lambda: server.divvy("show", borrower).get("share_borrowed_bytes", 0) > (gib - 8) * GIB, "it borrows")
        large = server.submit("user1", "--gpu-mem", "10G", memory="9G")
        assert server.gpus_of(large) == [0]
        assert server.divvy("show", borrower)["preempted"]["by"] == large
