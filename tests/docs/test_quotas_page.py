"""Applies the settings of docs/admin/quotas.md as they are written, and checks what users then get."""

import os
import re

import pytest

import harness
from queries import look
from user_directory import Directory

pytestmark = pytest.mark.slow

COLLEAGUE = 61002
SLEEP = ("--chdir", "/", "--output", "/dev/null", "--", "sleep", "600")


def start(box, gpus, words, anna=os.getuid(), ben=COLLEAGUE, name="anna"):
    """Adds the page's block with these words to the initial configuration."""
    page = (harness.SOURCE / "docs/admin/quotas.md").read_text()
    (block,) = [block for block in re.findall(r"```yaml\n(.*?)```", page, re.DOTALL) if words in block]
    box.machine.up(gpus)
    directory = Directory(box)
    directory.write("passwd", **{name: anna}, ben=ben)
    directory.write("group", **{"vision-lab": os.getgid()})
    initial = box.divvy.run("setup", "--share", "--print-config").stdout.replace("pool: off", "pool: queue")
    box.divvy.configure(f"{initial}node: {{cpus: 64, memory: 512G}}\n{block}")
    return box.divvy.start()


def expect_running(divvy, count, *options):
    """Submits one task more than may run."""
    first = divvy.submit("--array", f"0-{count}", *options, *SLEEP)
    for job in range(first, first + count):
        divvy.wait_state(job, "running")
    look(divvy)
    assert divvy.show(first + count)["state"] == "pending"


@pytest.mark.parametrize(
    "words, gpus, size, count",
    [
        ("user_limits: {compute: 2", "a100-80gb:4", "--slice 1g.20gb", 8),
        ("user_limits: {compute: 2", "rtx4090:4", "--gpu-mem 11G", 4),
        ("users: [anna]", "rtx4090:4", "--gpus 1", 2),
        ("compute: 4", "rtx4090:6", "--gpus 1", 4),
        ("running: 2", "rtx4090:4", "--gpus 1", 2),
    ],
)
def test_a_sweep_gets_its_quota_and_no_more(box, words, gpus, size, count):
    expect_running(start(box, gpus, words), count, *size.split())


@pytest.mark.root
@pytest.mark.parametrize(
    "gpus, size, count, wanted",
    [
        ("rtx4090:4", "--gpus 1", 3, "--gpus=1"),
        ("a100-80gb:4", "--slice 3g.40gb", 6, "--gpus=1"),
        ("rtx4090:4", "--gpu-mem 11G", 6, "--gpu-mem=11G"),
    ],
)
def test_a_colleague_starts_during_a_sweep(box, gpus, size, count, wanted):
    divvy = start(box, gpus, "compute: 3")
    expect_running(divvy, count, *size.split())
    divvy.wait_state(divvy.submit(wanted, "--time", "10m", *SLEEP, user=COLLEAGUE), "running")


def test_a_guest_can_submit_neither_a_long_job_nor_a_large_sweep(box):
    divvy = start(box, "rtx4090", "running: 2")
    for options, limit in ((("--time", "9h"), "8h"), (("--array", "1-30"), "20 waiting jobs and has 0; submit fewer")):
        refused = divvy.run("submit", *options, *SLEEP, check=False)
        assert refused.returncode and limit in refused.stderr


@pytest.mark.root
@pytest.mark.parametrize(
    "words, account, refusal",
    [
        ("users: [anna]", "others", "not in the account"),
        ("running: 2", "anna", "8h"),
        ("users: [alice, bob]", "anna", "may not submit jobs"),
    ],
)
def test_no_choice_of_account_avoids_a_limit(box, words, account, refusal):
    divvy = start(box, "rtx4090", words, anna=COLLEAGUE, ben=os.getuid())
    refused = divvy.run("submit", "--account", account, "--time", "9h", *SLEEP, user=COLLEAGUE, check=False)
    assert refused.returncode and refusal in refused.stderr


def test_the_deadline_qos_takes_a_job_with_two_gpus(box):
    divvy = start(box, "rtx4090:6", "deadline:", name="alice")
    for qos in "normal", "deadline":
        divvy.wait_state(divvy.submit("--gpus", "2", "--qos", qos, "--time", "1h", *SLEEP), "running")


@pytest.mark.root
def test_the_deadline_qos_ends_as_the_page_says(box):
    divvy = start(box, "rtx4090", "deadline:", anna=COLLEAGUE, ben=os.getuid(), name="alice")
    job = divvy.submit("--qos", "deadline", "--hold", *SLEEP, user=COLLEAGUE)
    (ending,) = re.findall(r"To end this, write `(.*?)`", (harness.SOURCE / "docs/admin/quotas.md").read_text())
    divvy.configure((divvy.root / "etc/divvy/divvy.yaml").read_text().replace("users: [alice]", ending))
    divvy.run("reload")
    assert "may not use the QOS" in divvy.run("submit", "--qos", "deadline", *SLEEP, user=COLLEAGUE, check=False).stderr
    divvy.run("change", job, "--qos", "normal", user=COLLEAGUE)
    divvy.run("release", job, user=COLLEAGUE)
    divvy.wait_state(job, "running")
