"""Runs the rows of the tables of limits in docs/admin/quotas.md, and two recipes of docs/admin/scheduling.md."""

import re


import pytest

import harness
from harness import until
from host import needs, require
from queries import look
from services import Services

pytestmark = [pytest.mark.slow, needs("other users")]

ANNA, BEN = 61001, 61002
GPU = ("--gpus", "1")
SLEEP = ("--chdir", "/", "--output", "/dev/null", "--", "sleep", "600")
RIGHTS = f"services: {{users: ['{ANNA}']}}\nlease_users: ['{ANNA}']\nbookings: {{per_user: 1}}\n"
ONE_GPU = "user_limits: {compute: 1, memory: 1}\n"


def page(name):
    return (harness.SOURCE / "docs/admin" / name).read_text()


def cells(words):
    """True for each Yes, and False for each No, in the row that begins with these words."""
    (row,) = [line for line in page("quotas.md").splitlines() if line.startswith(f"| {words}")]
    return [answer == "Yes" for answer in re.findall(r"\| (Yes|No)\b", row)]


def initial(box, settings, memory="4G"):
    text = box.divvy.run("setup", "--share", "--print-config").stdout.replace("pool: off", "pool: queue")
    text = re.sub(r"(?m)^(max_time|default_time):.*\n", "", text)
    return f"{text}node: {{cpus: 64, memory: {memory}}}\n{settings}"


def start(box, gpus, settings, **more):
    box.machine.up(gpus)
    box.folder.chmod(0o777)
    box.divvy.configure(initial(box, settings, **more))
    return box.divvy.start()


def run_job(divvy, *options):
    return divvy.wait_state(divvy.submit(*options, user=ANNA), "running")["id"]


def is_limited(divvy, *request):
    """Does a further job of Anna wait for a limit? Otherwise, it has started."""
    job = divvy.submit(*request, "--time", "10m", *SLEEP, user=ANNA)
    look(divvy)
    shown = divvy.show(job)
    limited = shown["state"] == "pending" and shown["reason_code"] == "limit"
    if not limited:
        divvy.wait_state(job, "running")
    divvy.run("cancel", job)
    divvy.wait(job)
    return limited


# ---- ways to hold a GPU: each returns its time limit in µs, or None ----


def job(box):
    return box.divvy.show(run_job(box.divvy, *GPU, *SLEEP))["limit_us"]


def share(box):
    return box.divvy.show(run_job(box.divvy, "--gpu-mem", "8G", "--exact", *SLEEP))["limit_us"]


def unused_booking(box):
    booking = box.divvy.json("book", *GPU, "--time", "4h", user=ANNA)
    return booking["until_wall_us"] - booking["from_wall_us"]


def booked_job(box):
    unused_booking(box)
    shown = box.divvy.show(run_job(box.divvy, *GPU, *SLEEP))
    assert shown["booking"]
    return shown["limit_us"]


def replica(box):
    chat = Services(box.divvy).new(user=ANNA).apply(gpus=1, log=str(box.folder))
    chat.wait_ready(1)
    return box.divvy.show(chat.replicas()[0]["job"])["limit_us"]


def lease(box):
    box.divvy.run("lease", "gpu0", user=ANNA)
    (held,) = box.divvy.json("lease")["leases"]
    assert str(ANNA) in str(held)
    return held.get("until_wall_us")


def outside(box):
    box.machine.program("train", "--mem", "20G", user=ANNA)
    until(lambda: look(box.divvy)[0]["processes"], "divvyd sees the program")


@pytest.mark.parametrize(
    "words, hold",
    [
        ("A job, also", job),
        ("A job on a slice", share),
        ("A job in a booking", booked_job),
        ("A replica", replica),
        ("A booking that", unused_booking),
        ("A lease", lease),
        ("A program outside", outside),
    ],
    ids=lambda value: getattr(value, "__name__", ""),
)
def test_a_way_to_hold_a_gpu_counts_as_the_table_says(box, words, hold):
    settings = RIGHTS + "max_time: 1h\ndefault_time: 1h\n"
    divvy = start(box, "rtx4090:4", settings + ONE_GPU, memory="512G")
    limit_us = hold(box)
    in_quota = is_limited(divvy, *GPU)
    if hold is share:
        assert not is_limited(divvy, "--gpu-mem", "8G", "--exact")
    divvy.configure(initial(box, settings + "user_limits: {running: 1}\n", memory="512G"))
    divvy.run("reload")
    ends = bool(limit_us) and limit_us <= 3600 * 10**6
    assert [in_quota, is_limited(divvy, *GPU), ends] == cells(words)


@pytest.mark.parametrize("option", [("--cpus", "32"), ("--mem", "2G")], ids=["cpus", "mem"])
def test_requested_cpus_and_ram_count(box, option):
    divvy = start(box, "rtx4090:4", "user_limits: {compute: 2, memory: 2}\n")
    run_job(divvy, *GPU, *option, "--time", "1h", *SLEEP)
    assert [is_limited(divvy, *GPU)] == cells("`--cpus` and `--mem`")


def test_ram_beyond_the_default_counts(box):
    require("memory controller")
    divvy = start(box, "rtx4090:4", "user_limits: {compute: 2, memory: 2}\n")
    program = "import time; block = b'x' * (1200 << 20); time.sleep(600)"
    grown = run_job(divvy, *GPU, "--time", "1h", "--", "/usr/bin/python3", "-c", program)
    until(lambda: "exceeded its default" in divvy.notes(grown), "its reservation has grown")
    assert [is_limited(divvy, *GPU)] == cells("[RAM beyond")


def test_idle_cpus_do_not_count(box):
    divvy = start(box, "rtx4090:4", "user_limits: {compute: 2, memory: 2}\n")
    unlimited = run_job(divvy, *GPU, "--time", "1h", *SLEEP)
    assert not divvy.show(unlimited)["cpu_milli"]
    assert [is_limited(divvy, *GPU)] == cells("Idle CPUs")


def test_borrowed_gpu_memory_does_not_count(box):
    divvy = start(box, "rtx4090:2", ONE_GPU)
    probe = (harness.PROGRAMS / "divvy-probe", "--mem", "18G", "--seconds", "600")
    borrower = run_job(divvy, "--gpu-mem", "4G", "--gpu-mem-max", "20G", "--time", "1h", "--", *probe)
    until(lambda: look(divvy) and divvy.show(borrower).get("share_borrowed_bytes", 0) > 10 << 30, "it borrows")
    other = divvy.submit("--gpu-mem", "10G", "--exact", "--time", "10m", *SLEEP, user=ANNA)
    look(divvy)
    assert [divvy.show(other)["reason_code"] == "limit"] == cells("GPU memory that a job borrows")


def test_no_command_adds_a_gpu_to_a_full_quota(box):
    divvy = start(box, "rtx4090:4", ONE_GPU + "qos: {top: {priority: 1}}\n")
    first = run_job(divvy, *GPU, "--time", "1h", *SLEEP)

    def anna(*words):
        divvy.run(*words, user=ANNA)

    def slurm(name, *words):
        as_anna = ("setpriv", f"--reuid={ANNA}", f"--regid={ANNA}", "--clear-groups")
        harness.run(*as_anna, harness.PROGRAMS / "srun" / name, *words, env=divvy.env, cwd=box.folder)

    for change in ((*GPU, "--time", "5m"), ("--gpu-mem", "1G", "--qos", "top")):
        held = divvy.submit("--hold", *SLEEP, user=ANNA)
        anna("change", held, *change)
        anna("release", held)
        anna("change", held, "--next")
    anna("submit", "--again", first)
    anna("submit", "--dependency", f"after:{first}", "--array", "1-2%1", "--gpu-mem", "auto", *SLEEP)
    anna("submit", "--account", str(ANNA), "--gpu-mem", "1G", "--gpu-mem-max", "23G", *SLEEP)
    (box.folder / "jobs.txt").write_text("sleep 600\nsleep 601\n")
    anna("submit", *GPU, "--batch", "jobs.txt")
    slurm("sbatch", "--gres=gpu:1", "--array=1-2", "--wrap", "sleep 600")
    slurm("scontrol", "update", f"JobId={held}", "QOS=normal", "TimeLimit=1")
    look(divvy)
    assert [one["id"] for one in divvy.json("queue")["jobs"] if one["state"] != "pending"] == [first]


# ---- docs/admin/scheduling.md ----


def recipe(words):
    (block,) = [block for block in re.findall(r"```yaml\n(.*?)```", page("scheduling.md"), re.DOTALL) if words in block]
    return block


def test_the_debug_qos_puts_one_test_first_and_refuses_a_sweep(box):
    divvy = start(box, "rtx4090", recipe("debug:"))
    busy = run_job(divvy, *GPU, "--time", "1h", *SLEEP)
    earlier = divvy.submit(*GPU, "--time", "1h", *SLEEP, user=BEN)
    debug = ("--qos", "debug", *GPU, "--time", "30m")
    sweep = divvy.run("submit", *debug, "--array", "1-2", *SLEEP, user=ANNA, check=False)
    assert sweep.returncode and "1 waiting job" in sweep.stderr
    array = divvy.submit(*GPU, "--array", "1-2", "--hold", *SLEEP, user=ANNA)
    assert "1 waiting job" in divvy.run("change", array, *debug, user=ANNA, check=False).stderr
    test = divvy.submit(*debug, *SLEEP, user=ANNA)
    divvy.run("cancel", busy)
    divvy.wait_state(test, "running")
    assert divvy.show(earlier)["state"] == "pending"


@pytest.mark.parametrize("gpus", [8, 2])
def test_keep_leaves_one_gpu_for_a_short_job(box, gpus):
    divvy = start(box, f"rtx4090:{gpus}", recipe("keep:"))
    refused = divvy.run("submit", "--gpus", gpus, "--time", "2h", *SLEEP, user=ANNA, check=False)
    assert refused.returncode and "could never start" in refused.stderr
    first = divvy.submit(*GPU, "--time", "2h", "--array", f"1-{gpus}", *SLEEP, user=ANNA)
    divvy.wait_state(first + gpus - 2, "running")
    look(divvy)
    assert divvy.show(first + gpus - 1)["state"] == "pending"
    divvy.wait_state(divvy.submit(*GPU, "--time", "1h", *SLEEP, user=BEN), "running")
