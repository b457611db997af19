"""Leases of Slurm jobs: several profiles at once, and waiting in order of arrival."""
import pytest

from harness import until

HOUR_US = 3600 * 10**6


def start(box, gpus):
    box.machine.up(f"a100-80gb:{gpus}")
    box.divvy.configure("cards: {default: {pool: slurm, mode: slices}}\n")
    return box.divvy.start()


def order(divvy, job, *wanted, **more):
    first, *also = ({"kind": "slices", "profile": word.split(":")[0], "count": int(f"{word}:1".split(":")[1])}
                    for word in wanted)
    return divvy.ask("POST", "/v1/leases", {"holder": {"kind": "slurm", "id": job}, "request": first,
                                            "also": also, "wait": True, **more})


def lease(divvy, job, *wanted, **more):
    """The addresses that it holds; empty while it waits. Asking again returns the same lease."""
    status, answer = order(divvy, job, *wanted, **more)
    assert status == 200, answer
    return [part["address"] for part in answer["parts"]] if answer["state"] == "held" else []


def release(divvy, job):
    assert divvy.ask("POST", "/v1/leases/return", {"kind": "slurm", "id": job})[0] == 200


def test_whole_gpus_and_shares_wait_in_order_and_leave_slurms_own_gpus_alone(box):
    box.machine.up("rtx4090:2")
    box.divvy.configure("cards: {default: {pool: slurm, mode: whole}}\n")
    divvy = box.divvy.start()
    divvy.run("mode", "gpu1", "shared")

    def held(job, **request):
        status, answer = order(divvy, job, "unused", request=request)
        assert status == 200, answer
        return [part["address"] for part in answer["parts"]] if answer["state"] == "held" else []

    small = {"kind": "need", "mem_bytes": 6 << 30}
    assert held("first", **small) == ["gpu1/shared.6gb"]
    assert held("whole", kind="cards") == []
    assert held("later", **small) == []
    release(divvy, "first")
    assert until(lambda: held("whole", kind="cards"), "it is granted") == ["gpu1"]
    release(divvy, "whole")
    until(lambda: held("later", **small), "the next one is granted")
    assert order(divvy, "mps", "unused", request={**small, "mps": True})[0] == 400


@pytest.mark.smoke
def test_a_large_slice_reserves_the_gpu_that_is_free_first(box):
    divvy = start(box, 2)
    assert lease(divvy, "short", "4g.40gb", expected_us=HOUR_US) == ["gpu0/4g.40gb@0"]
    assert lease(divvy, "long", "4g.40gb", expected_us=9 * HOUR_US) == ["gpu1/4g.40gb@0"]
    assert lease(divvy, "large", "7g.80gb") == []
    assert lease(divvy, "passes", "3g.40gb") == ["gpu1/3g.40gb@4"]
    divvy.kill()
    divvy.start()
    assert lease(divvy, "later", "1g.10gb") == []
    assert "large" in [one["holder"]["id"] for one in divvy.json("lease")["leases"]]
    release(divvy, "short")
    assert until(lambda: lease(divvy, "large", "7g.80gb"), "it is granted") == ["gpu0/7g.80gb@0"]
    assert lease(divvy, "later", "1g.10gb") == []
    release(divvy, "large")
    until(lambda: lease(divvy, "later", "1g.10gb"), "the next one is granted")


@pytest.mark.smoke
def test_several_profiles_are_granted_together_or_not_at_all(box):
    divvy = start(box, 1)
    first = {"holder": {"kind": "slurm", "id": "first"}, "part": "gpu0/3g.40gb@0"}
    assert divvy.ask("POST", "/v1/leases", first)[0] == 200
    assert lease(divvy, "mixed", "2g.20gb:2", "3g.40gb") == []
    release(divvy, "first")  # reusing this idle slice would leave no space for the other two
    got = until(lambda: lease(divvy, "mixed", "2g.20gb:2", "3g.40gb"), "it is granted")
    assert (sorted(got[:2]), got[2:]) == (["gpu0/2g.20gb@0", "gpu0/2g.20gb@2"], ["gpu0/3g.40gb@4"])


@pytest.mark.parametrize("profiles", [["2g.20gb", "2g.20gb", "3g.40gb"], ["2g.20gb:2", "3g.40gb"]])
def test_waiting_leases_that_fit_together_are_all_granted(box, profiles):
    divvy = start(box, 1)
    assert lease(divvy, "first", "7g.80gb")
    for number, profile in enumerate(profiles):
        assert lease(divvy, f"job{number}", profile) == []
    release(divvy, "first")
    for number, profile in enumerate(profiles):
        until(lambda: lease(divvy, f"job{number}", profile), f"{profile} is granted")


def test_impossible_orders_are_refused(box):
    divvy = start(box, 1)
    for (status, answer), reason in (
            (order(divvy, "1", "4g.40gb", "2g.20gb:2"), "do not fit together"),
            (order(divvy, "1", "1g.10gb", "1g.10gb"), "requested twice"),
            (order(divvy, "1", "1g.10gb:100", "2g.20gb:100"), "at most 128"),
            (order(divvy, "1", "1g.10gb", holder={"kind": "vm", "id": "1"}), "kind slurm"),
            (divvy.ask("POST", "/v1/leases/confine", {"kind": "slurm", "id": "1", "parts": [128]}), "0 to 127")):
        assert status == 400 and reason in str(answer)
    assert not divvy.json("lease")["leases"]


def test_the_reason_for_a_wait_names_only_slurms_gpus(box):
    divvy = start(box, 2)
    divvy.run("pool", "gpu1", "off")
    assert lease(divvy, "first", "1g.10gb")
    assert lease(divvy, "second", "7g.80gb") == []
    reason, = (line for line in divvy.run("lease").stdout.splitlines() if "second" in line)
    assert "gpu0 is used by" in reason and "gpu1" not in reason
