"""Waiting jobs whose slices fit together start together, in divvyd and in a replay."""

import csv
import random

import pytest

import harness

DIVVY = harness.PROGRAMS / "divvy"
# The compute slices of a GPU, and for each profile its compute slices, memory units and positions.
SEVEN = 7, [(1, 1, range(7)), (1, 2, (0, 2, 4, 6)), (2, 2, (0, 2, 4)), (3, 4, (0, 4)), (4, 4, (0,))]
FOUR = 4, [(1, 1, range(4)), (2, 2, (0, 2))]
MODELS = {
    "a100-80gb": (SEVEN, "1g.10gb 1g.20gb 2g.20gb 3g.40gb 4g.40gb"),
    "h100-80gb-sxm": (SEVEN, "1g.10gb 1g.20gb 2g.20gb 3g.40gb 4g.40gb"),
    "b200-180gb": (SEVEN, "1g.23gb 1g.45gb 2g.45gb 3g.90gb 4g.90gb"),
    "a30": (FOUR, "1g.6gb 2g.12gb"),
    "rtx-pro-6000": (FOUR, "1g.24gb 2g.48gb"),
}
CASES = 60  # for each model, number of GPUs and of reservations
PERIOD_S, OPENS_S, RUN_S = 300, 30, 60


def sets_that_fit(profiles, slices, unit=0):
    """All sets of profiles that fit one GPU from that memory unit on, by trying every position."""
    found = {()}
    for index, (compute, units, starts) in enumerate(profiles):
        for start in (start for start in starts if start >= unit and compute <= slices):
            found |= {
                tuple(sorted((index, *rest))) for rest in sets_that_fit(profiles, slices - compute, start + units)
            }
    return found


def draw_orders(model, gpus):
    """Orders of jobs that leave no room for another one."""
    (slices, profiles), names = MODELS[model]
    chance, sets = random.Random(1), sets_that_fit(profiles, slices)
    full = sorted(one for one in sets if (0, *one) not in sets)
    for _ in range(CASES):
        order = [names.split()[index] for _ in range(gpus) for index in chance.choice(full)]
        chance.shuffle(order)
        yield order


@pytest.mark.parametrize("reservations", [1, 3])
@pytest.mark.parametrize("gpus", [1, 2])
@pytest.mark.parametrize("model", MODELS)
@pytest.mark.slow
def test_a_replay_starts_every_order_together(tmp_path, model, gpus, reservations):
    """The jobs arrive one by one behind jobs for whole GPUs."""
    orders = list(draw_orders(model, gpus))
    lines = ["id,user,submitted,run,limit,gpus,slice"]
    for case, order in enumerate(orders):
        begins = case * PERIOD_S
        lines += [f"{100 * case + 1 + k},a,{begins},{OPENS_S},120,1," for k in range(gpus)]
        lines += [f"{100 * case + 50 + k},a,{begins + 5 + k},{RUN_S},120,,{name}" for k, name in enumerate(order)]
    (tmp_path / "trace.csv").write_text("\n".join(lines) + "\n")
    (tmp_path / "policy.yaml").write_text(f"reservations: {reservations}\n")
    words = f"replay trace.csv --node {model}:{gpus} -p policy.yaml --per-job --csv".split()
    rows = list(csv.DictReader(harness.run(DIVVY, *words, cwd=tmp_path).stdout.splitlines()))
    assert len(rows) == len(lines) - 1
    assert [orders[int(row["id"]) // 100] for row in rows if float(row["wait_s"]) >= RUN_S] == []


def start(box):
    box.machine.up("a100-80gb")
    divvy = box.divvy
    divvy.configure(divvy.run("setup", "--print-config").stdout + "node: {cpus: 28, memory: 256G}\n")
    divvy.start()
    divvy.run("pool", "all", "queue")
    return divvy


def test_three_slices_start_when_the_gpu_becomes_free(box):
    divvy = start(box)
    whole = divvy.submit("--gpus", "1", "--time", "10m", "--", "sleep", "600")
    divvy.wait_state(whole, "running")
    profiles = "2g.20gb", "2g.20gb", "3g.40gb"
    jobs = [divvy.submit("--slice", profile, "--time", "8h", "--", "sleep", "600") for profile in profiles]
    divvy.run("cancel", whole)
    for job in jobs:
        divvy.wait_state(job, "running")
    assert [divvy.show(job)["state"] for job in jobs] == ["running"] * 3
