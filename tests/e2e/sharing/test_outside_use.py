"""Which jobs start beside processes and memory that are not Divvy's."""
import pytest

from clocks import Clock
from harness import until
from layouts import apply
from queries import end_without_quiet_time, look
from services import Services

pytestmark = pytest.mark.slow
BUSY = ("--load", "90", "--kernel-us", "50000")


def submit(divvy, options):
    return divvy.submit(*options.split(), "-o", "/dev/null", "--", "sleep", "600")


def addresses(divvy, job):
    return divvy.wait_state(job, "running")["addresses"]


def waits(divvy, job):
    look(divvy)
    return divvy.show(job)["state"] == "pending"


def system(box, mode="shared"):
    box.divvy.configure(f"gpus: {{default: {{pool: queue, mode: {mode}}}}}\n")
    return box.divvy.start()


def personal(box):
    box.divvy.run("start")
    return box.divvy


@pytest.mark.parametrize("queue", [personal, system])
def test_an_idle_notebook_leaves_its_gpu_to_jobs(box, queue):
    box.machine.up("rtx4090:2")
    notebook = box.machine.program("python3", "--mem", "1500M", "--load", "0")
    divvy = queue(box)
    assert f"pid {notebook.pid} " in divvy.run("gpus").stdout
    for options, expected in ("--gpus 2", ["gpu0", "gpu1"]), ("--gpus 1", ["gpu1"]):
        job = submit(divvy, options)
        assert addresses(divvy, job) == expected
        divvy.run("cancel", job)
        divvy.wait(job)
    first, second = (submit(divvy, "--gpu-mem 11G --gpu-type gpu0") for _ in range(2))
    addresses(divvy, first)
    assert waits(divvy, second) and "--gpu-mem 10G" in divvy.json("why", second)["sooner"][0]
    assert "1.6 GiB used by other programs" in divvy.run("gpus").stdout
    notebook.terminate()
    addresses(divvy, second)


def test_a_service_restarts_beside_a_notebook_and_a_browser(box):
    box.machine.up("rtx4090")
    divvy = system(box, "auto")
    chat = Services(divvy).apply(gpus=1)
    chat.wait_ready(1)
    box.machine.program("python3", "--mem", "300M")
    box.machine.program("firefox", "--mem", "1500M", kind="graphics")
    look(divvy)
    divvy.run("service", "restart", "chat", "--gap", "--wait", "30s")
    chat.wait_ready(1)


def test_a_gpu_with_a_notebook_serves_what_fits_without_mig(box):
    box.machine.up("a100-80gb")
    notebook = box.machine.program("python3", "--mem", "6G")
    divvy = system(box, "auto")
    assert f"pid {notebook.pid} " in apply(box, "cards:\n- {card: gpu0, slices: [3g.40gb]}\n", status=13).stderr
    large, sliced = (divvy.submit(*options, "-o", "/dev/null", "--", "divvy-probe", "--mem", size)
                     for options, size in [(("--gpu-mem", "76G"), "75G"), (("--slice", "1g.10gb"), "1G")])
    assert "MIG" not in divvy.run("run", "--gpu-mem", "8G", "--", "divvy-probe", "--mem", "7G").stdout
    assert waits(divvy, large) and "more memory in use" in divvy.show(large)["reason"]
    assert waits(divvy, sliced) and f"pid {notebook.pid} " in divvy.show(sliced)["reason"]
    divvy.run("cancel", sliced)
    notebook.terminate()
    assert divvy.wait(large)["state"] == "completed"


@pytest.mark.parametrize("mode, options", [("whole", "--gpus 1"), ("shared", "--gpu-mem 15G")])
def test_no_job_starts_between_the_runs_of_a_shell_loop(box, mode, options):
    box.machine.up("rtx4090")
    clock = Clock(box)
    divvy = system(box, mode)
    job = None
    for _ in range(3):
        run = box.machine.program("train", "--mem", "15G")
        look(divvy)
        job = job or submit(divvy, options)
        run.kill()
        run.wait()
        look(divvy)
        clock.move(8)
        assert waits(divvy, job)
    assert "train (just ended)" in divvy.run("why", job).stdout
    assert "train (just ended)" in divvy.run("gpus").stdout
    if mode == "shared":
        addresses(divvy, submit(divvy, "--gpu-mem 6G"))
    clock.move(12)
    look(divvy)
    assert "just ended" not in divvy.run("gpus").stdout
    addresses(divvy, job)


@pytest.mark.parametrize("other", [("--mem", "19G", "--load", "0"), ("--mem", "300M", *BUSY)])
def test_an_unmeasured_job_waits_for_a_large_or_busy_process(box, other):
    box.machine.up("rtx4090")
    program = box.machine.program("python3", *other)
    divvy = personal(box)
    until(lambda: look(divvy)[0]["shared"]["shares"], "the process holds the GPU")
    job = submit(divvy, "--gpu-mem auto")
    assert waits(divvy, job)
    end_without_quiet_time(divvy, program)
    assert addresses(divvy, job) == ["gpu0"]


@pytest.mark.parametrize("mode", ["shared", "whole"])
def test_unlisted_memory_is_not_free(box, mode):
    box.machine.up("--with", "wsl2", "rtx4090:2")
    box.machine.sim("fault", "gpu0", "leak:21000")
    divvy = system(box, mode)
    assert "an unlisted process" in divvy.run("gpus").stdout
    assert addresses(divvy, submit(divvy, "--gpu-mem 20G"))[0].startswith("gpu1")
    job = submit(divvy, "--gpu-mem 8G")
    assert waits(divvy, job)
    box.machine.sim("fault", "gpu0", "none")
    assert addresses(divvy, job)[0].startswith("gpu0")


def test_a_process_without_a_size_does_not_take_the_whole_gpu(box):
    box.machine.up("rtx4090")
    box.machine.sim("fault", "gpu0", "no-process-memory")
    box.machine.program("python3", "--mem", "100M")
    divvy = system(box)
    addresses(divvy, submit(divvy, "--gpu-mem 4G"))


def test_a_request_does_not_take_a_whole_gpu_that_has_too_little_left(box):
    box.machine.up("rtx4090")
    notebook = box.machine.program("python3", "--mem", "1500M", "--load", "0")
    divvy = personal(box)
    job = submit(divvy, "--gpu-mem 23G")
    assert waits(divvy, job) and "--gpu-mem 21G" in divvy.json("why", job)["sooner"][0]
    why = divvy.run("why", job).stdout
    assert "gpu0 has 1.6 GiB more memory in use" in why and "no jobs, but other programs use 1.6 GiB" in why
    assert "is free" not in why and "21.6 GiB free" in divvy.run("gpus").stdout
    notebook.terminate()
    addresses(divvy, job)


def test_a_share_that_is_sized_for_an_idle_gpu_does_not_measure_on_a_busy_one(box):
    box.machine.up("rtx4090:2")
    box.machine.program("python3", "--mem", "3G", "--load", "0")
    busy = box.machine.program("python3", "--mem", "300M", *BUSY, gpu=1)
    divvy = personal(box)
    until(lambda: all(gpu["shared"]["shares"] for gpu in look(divvy)), "the processes hold the GPUs")
    first, second = (submit(divvy, "--gpu-mem auto") for _ in range(2))
    assert addresses(divvy, first)[0].startswith("gpu0/") and waits(divvy, second)
    end_without_quiet_time(divvy, busy)
    assert addresses(divvy, second)[0].startswith("gpu1")
