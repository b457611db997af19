"""Ordinary users book and use GPUs on the reference servers."""
import pytest

from harness import until

pytest.register_assert_rewrite("reference_server")
from reference_server import Server  # noqa: E402

pytestmark = pytest.mark.root
HOUR = ("--time", "1h")


def test_lab_keeps_a_booked_gpu_for_its_holder(box):
    with Server(box, "lab") as server:
        server.first_day(dict.fromkeys(("user1", "user2", "user3"), "nlp-lab"), modes={"gpu2": "shared", "gpu3": "shared"})
        book = "divvy book --gpus 1 --card a100-80gb --time 2h"
        assert "only operators" in server.shell(book, "user1", check=False).stderr
        server.shell("echo 'bookings: {per_user: 1}' >> /etc/divvy/divvy.yaml && divvy reload")
        assert "Booking 1: gpu0 for user1, until " in server.shell(book, "user1").stdout
        assert "The next free time is " in server.shell(book, "user2", check=False).stderr

        other = server.submit("user2", "--gpus", "1", "--card", "a100-80gb", *HOUR)
        until(lambda: "gpu0 could run it, but is booked for user1 until " in server.reason(other), "why names the booking")
        own = server.submit("user1", "--gpus", "1", memory="60G")
        assert server.gpus_of(own) == [0]
        assert server.divvy("show", own)["limit_us"] == 7 * 86400 * 10**6  # it does not end with the booking

        shared = server.divvy("book", "--gpus", "1", "--card", "4090", *HOUR, "--for", "user3")
        assert (shared["user"], shared["account"]) == ("user3", "nlp-lab")
        notebooks = [server.submit("user3", "--gpu-mem", "10G", memory="8G") for _ in range(2)]
        assert [server.gpus_of(job) for job in notebooks] == [[shared["allocations"][0]["gpu"]]] * 2

        server.cancel(own)
        until(lambda: "booked for user1" in server.reason(other), "the GPU stays booked between jobs")
        server.shell("divvy book cancel 1", "user1")
        assert server.gpus_of(other) == [0]
        server.assert_sound()


def test_hgx_partitions_two_gpus_for_a_class_beside_training(box):
    with Server(box, "hgx") as server:
        server.start_monitor()
        server.first_day({"user1": "nlp-lab", "user2": "vision-lab"}, modes={})
        booking = server.divvy("book", "--slice", "1g.10gb:14", *HOUR, "--account", "vision-lab", "--weekly")
        booked = {one["gpu"] for one in booking["allocations"]}
        assert len(booked) == 2
        training = server.submit("user1", "--gpus", "6", *HOUR)
        student = server.submit("user2", "--slice", "1g.10gb")
        assert set(server.gpus_of(training)) == set(range(8)) - booked
        assert set(server.gpus_of(student)) < booked
        other = server.submit("user1", "--slice", "1g.10gb", *HOUR)
        until(lambda: "booked for vision-lab" in server.reason(other), "why names the booking")
        server.assert_sound()
