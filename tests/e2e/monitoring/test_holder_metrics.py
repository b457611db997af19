"""Each job, pod and unmanaged user has its own memory and utilization in the metrics."""
import pytest

from harness import until
from prometheus_text import scrape, value

GIB = 1 << 30
USED, SIZE, LOAD = "divvy_holder_memory_used_bytes", "divvy_holder_memory_bytes", "divvy_holder_utilization_ratio"


def start(box, pool, settings=""):
    box.machine.up("rtx4090")
    box.divvy.configure(f"{settings}cards: {{default: {{pool: {pool}, mode: shared}}}}\n")
    divvy = box.divvy.start()
    until(lambda: "divvy_card_info" in scrape(divvy), "the GPU is seen")
    return divvy


def gib_by(divvy, label):
    return {labels.get(label): int(used // GIB) for labels, used in scrape(divvy).get(USED, ())}


def lease(divvy, ref, name):
    status, answer = divvy.ask("POST", "/v1/leases", {"holder": {"kind": "kubernetes", "id": ref, "name": name}, "part": "gpu0/shared.6gb"})
    assert status == 200, answer


def test_jobs_on_a_shared_gpu_have_their_own_values(box):
    divvy = start(box, "queue")
    large, small = (str(divvy.submit("--gpu-mem", share, "--output", "/dev/null", "--", "divvy-probe", "--mem", used, "--seconds", "600"))
                    for share, used in (("14G", "12G"), ("3G", "1G")))
    until(lambda: gib_by(divvy, "job_id") == {large: 12, small: 1}, "each has its own memory")
    page = scrape(divvy)
    assert (value(page, SIZE, job_id=large), value(page, SIZE, job_id=small)) == (14 * GIB, 3 * GIB)
    assert sum(used for _, used in page[USED]) == sum(p["memory_bytes"] for p in box.machine.status()["cards"][0]["processes"])


@pytest.mark.slow
def test_a_container_has_one_series_and_an_unknown_use_has_none(box):
    divvy = start(box, "kubernetes")
    for ref in "12":
        lease(divvy, ref, "lab/train/main")
    box.machine.program("train", "--mem", "7G", "--load", "100", "--kernel-us", "100000")
    until(lambda: gib_by(divvy, "pod") == {"train": 7} and [v > 0.5 for _, v in scrape(divvy).get(LOAD, ())] == [True], "it is measured")
    assert value(scrape(divvy), SIZE, namespace="lab", container="main", user="k8s/lab") == 12 * GIB
    lease(divvy, "3", "lab/other/main")
    page = scrape(divvy)
    assert len(page[SIZE]) == 2 and USED not in page and LOAD not in page, "without the shim, the process could be either's"


@pytest.mark.slow
def test_a_users_unmanaged_processes_add_up_and_a_lost_gpu_has_no_readings(box):
    divvy = start(box, "off")
    for size in "2G", "3G":
        box.machine.program("train", "--mem", size)
    until(lambda: gib_by(divvy, "holder") == {"foreign": 5} and len(scrape(divvy)[USED]) == 1, "they are one series")
    assert value(scrape(divvy), "divvy_card_temperature_celsius") > 0
    box.machine.sim("fault", "gpu0", "lost")
    until(lambda: not scrape(divvy).keys() & {USED, "divvy_card_temperature_celsius"}, "no old value is shown")
