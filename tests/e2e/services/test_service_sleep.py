"""The built-in endpoint together with divvyd: scaling to zero, held requests and failures."""
import json
import os
import pathlib
import shutil
import signal
import socket
import struct
import time

import pytest

import harness
from harness import until
from services import Answer, HeldRequest, Services, connect, free_port, loopback_listeners, request

NOBODY = 65534


class Sleeper:
    """A service on the only GPU, which stays awake until the test shortens its idle time."""

    def __init__(self, box):
        box.machine.up("a100-80gb:1")
        box.divvy.configure("mode_hold: 0s\ncards:\n  default: {pool: queue, mode: auto}\n")
        self.divvy, self.port = box.divvy, free_port()
        self.chat = Services(box.divvy.start()).new()
        self.sleep_after("1h")
        self.chat.wait_ready(1)

    def sleep_after(self, idle_time):
        self.chat.apply(slice="7g.80gb", listen=self.port, sleep_after=idle_time)

    def status(self):
        return json.loads((self.chat.directory / "endpoint/status").read_text())

    def control(self):
        return json.loads((self.chat.directory / "endpoint.control").read_text())

    def wait_endpoint(self, **wanted):
        self.chat.wait(lambda view: wanted.items() <= view["endpoint"].items(), f"its endpoint has {wanted}")

    def fall_asleep(self):
        self.sleep_after("0.1s")
        self.chat.wait(lambda view: view["state"] == "sleeping" and not view["replicas"], "it sleeps")

    def send(self, path="/"):
        connection = connect(self.port)
        connection.request("GET", path)
        return connection

    def occupy_gpu(self, *options):
        job = self.divvy.submit("--slice", "7g.80gb", *options, "--", "divvy-probe", "--seconds", "600")
        self.divvy.wait_state(job, "running")
        return job


def answer(connection):
    response = connection.getresponse()
    return Answer(response.status, response.headers, response.read())


def refusal(connection):
    got = answer(connection)
    assert got.status == 503 and int(got.headers["Retry-After"]) > 0, got
    return json.loads(got.body)["error"]["message"]


def endpoint_pid(chat):
    for path in pathlib.Path("/proc").glob("[0-9]*/cmdline"):
        try:
            if f"/divvy-endpoint\0--dir\0{chat.directory}\0".encode() in path.read_bytes():
                return int(path.parent.name)
        except OSError:
            pass  # it has exited
    raise harness.Failed("no endpoint is running")


@pytest.mark.smoke
def test_a_hundred_requests_wake_a_sleeping_service_once(box):
    s = Sleeper(box)
    s.fall_asleep()
    last_job = s.occupy_gpu()
    s.divvy.run("cancel", last_job)
    s.chat.set("loading")
    connections = [s.send("/stream?chunks=2&ms=1") for _ in range(100)]
    s.wait_endpoint(held=100)
    s.chat.clear("loading")
    answers = [answer(connection) for connection in connections]
    assert {(a.status, a.body, a.headers["X-Job"]) for a in answers} == {
        (200, b"data: 0\n\ndata: 1\n\ndata: [DONE]\n\n", str(last_job + 1))}
    assert request(s.port).json()["devices"]


def test_a_request_during_the_sleep_handshake_calls_it_off(box):
    s = Sleeper(box)
    job = s.chat.wait_ready(1)[0]["job"]
    pid = endpoint_pid(s.chat)
    os.kill(pid, signal.SIGSTOP)
    s.sleep_after("0.1s")
    until(lambda: not s.chat.links(), "the links are gone")
    connection = s.send()
    os.kill(pid, signal.SIGCONT)
    assert answer(connection).json()["job"] == job

    s.chat.wait_state("sleeping")
    assert request(s.port).json()["job"] > job


@pytest.mark.slow
def test_a_chat_that_is_being_uploaded_does_not_lose_the_gpu_to_a_waiting_job(box):
    s = Sleeper(box)
    replica = s.chat.wait_ready(1)[0]["job"]
    job = s.divvy.submit("--slice", "7g.80gb", "--", "divvy-probe", "--seconds", "600")
    data = json.dumps({"messages": [{"role": "user", "content": "x" * 1000}]}).encode()
    connection = connect(s.port)
    connection.request("POST", "/v1/chat/completions", data[:100], {"Content-Length": len(data)})
    request(s.port, "/health")
    s.sleep_after("0.1s")
    s.wait_endpoint(open=1)
    connection.send(data[100:])
    assert answer(connection).json()["job"] == replica
    s.divvy.wait_state(job, "running")


def test_a_held_client_that_gives_up_is_not_passed_on(box):
    s = Sleeper(box)
    s.fall_asleep()
    s.chat.set("loading")
    connection = s.send()
    s.chat.wait_replica(1, "loading")
    connection.close()
    s.wait_endpoint(held=0)
    s.sleep_after("1h")
    s.chat.clear("loading")
    s.chat.wait_ready(1)
    assert request(s.port).json()["requests"] == 1


@pytest.mark.slow
def test_a_stream_keeps_it_awake_but_monitoring_and_silent_clients_do_not(box):
    s = Sleeper(box)
    models = request(s.port, "/v1/models").json()
    stream = HeldRequest(s.port)
    s.sleep_after("0.3s")
    time.sleep(0.6)  # in which nothing must happen
    assert s.chat.wait_ready(1)[0]["job"] == stream.job
    ended = time.monotonic()
    s.chat.set("release")
    assert stream.completes()
    with socket.create_connection(("127.0.0.1", s.port)):
        s.chat.wait(lambda view: request(s.port, "/health").status == 200 and view["state"] == "sleeping", "it sleeps")
    assert time.monotonic() - ended >= 0.3
    s.occupy_gpu()
    assert request(s.port, "/health").json() == {"status": "asleep"}
    assert request(s.port, "/v1/models").json() == models
    assert request(s.port, "/metrics").status == 200
    assert (s.chat.view()["state"], s.status()["requests"]) == ("sleeping", 1)


@pytest.mark.slow
def test_rejected_requests_do_not_keep_a_job_from_the_gpu(box):
    s = Sleeper(box)
    job = s.divvy.submit("--slice", "7g.80gb", "--", "true")
    s.sleep_after("1s")

    def poll():
        for _ in range(20):
            assert request(s.port, "/status?code=401").status == 401
            time.sleep(0.005)
        return s.divvy.show(job)["state"] != "pending"
    until(poll, "the job starts", every=0)


def test_waking_while_the_replica_still_stops_does_not_pass_the_queue(box):
    s = Sleeper(box)
    job = s.divvy.submit("--slice", "7g.80gb", "--", "sleep", "600")
    s.chat.set("ignore-term")
    s.sleep_after("0.1s")
    s.chat.wait_replica(1, "stopping")
    connection = s.send()
    s.chat.wait_replica(1, "waiting")
    s.chat.set("crash")
    s.divvy.wait_state(job, "running")
    assert [replica["failures"] for replica in s.chat.replicas("waiting")] == [0]
    connection.close()


def give_endpoints_a_clock(box):
    """divvyd finds its programs next to itself. Returns the file that moves the endpoint's clock."""
    programs, clock = box.folder / "bin", box.folder / "endpoint-clock"
    programs.mkdir()
    for name in "divvyd", "divvy-supervise", "divvy-replica":
        shutil.copy(harness.PROGRAMS / name, programs)
    clock.write_bytes(struct.pack("q", 0))
    (programs / "divvy-endpoint").write_text(
        f"#!/bin/sh\nexport LD_PRELOAD={harness.BUILD}/tests/e2e/libwall_clock.so BOOT_CLOCK={clock}\n"
        f'ASAN_OPTIONS=verify_asan_link_order=0 exec {harness.PROGRAMS}/divvy-endpoint "$@"\n')
    (programs / "divvy-endpoint").chmod(0o755)
    box.divvy.programs = programs
    return clock


def test_without_a_free_slice_a_request_is_held_and_then_gets_the_queues_reason(box):
    endpoint_clock = give_endpoints_a_clock(box)
    s = Sleeper(box)
    s.fall_asleep()
    job = s.occupy_gpu()
    connection = s.send()
    reason = f"chat.1: waiting for 7g.80gb: gpu0 is in use without a time limit (#{job} "
    until(lambda: s.control()["reason"].startswith(reason), "the endpoint has the queue's reason")
    s.wait_endpoint(held=1)
    with open(endpoint_clock, "r+b") as file:
        file.write(struct.pack("q", 9 * 60))
    assert refusal(connection).startswith(f"No replica became ready in time: {reason}")

    connection = s.send()
    s.divvy.run("cancel", job)
    assert answer(connection).json()["devices"]


def test_a_request_is_refused_at_once_if_the_start_is_too_late_or_fails(box):
    s = Sleeper(box)
    s.fall_asleep()
    job = s.occupy_gpu("--time", "2h")
    assert refusal(s.send()).startswith("No replica can start in time: chat.1: ")
    s.sleep_after("1h")
    s.chat.set("loading")
    s.divvy.run("cancel", job)
    s.divvy.wait(job)
    until(lambda: s.control()["expected_start_us"] == 0, "the endpoint knows that the GPU is free")
    connection = s.send()
    s.chat.wait_replica(1, "loading")
    s.wait_endpoint(held=1)
    s.chat.set("crash")
    assert refusal(connection).startswith("No replica is ready: chat.1 failed to start")


def test_while_divvyd_is_down_requests_are_served_or_held(box):
    s = Sleeper(box)
    assert loopback_listeners(s.port) == [os.getuid() or NOBODY]
    stream = HeldRequest(s.port)
    s.divvy.kill()
    assert request(s.port).json()["job"] == stream.job
    s.chat.set("release")
    assert stream.completes()
    s.divvy.start()
    s.fall_asleep()

    s.divvy.kill()
    connection = s.send()
    until(lambda: s.status()["held"] == 1, "the request is held")
    s.divvy.start()
    assert answer(connection).json()["job"] > stream.job


def test_the_endpoint_outlasts_updates_and_is_replaced_when_it_dies_or_moves(services):
    port, other = free_port(), free_port()
    chat = services.apply(slice="1g.10gb", listen=port)
    chat.wait_ready(1)
    pid = endpoint_pid(chat)
    chat.apply(slice="1g.10gb", listen=port, server=("--version", "2"))
    until(lambda: request(port).json()["version"] == "2", "the new version answers")
    assert endpoint_pid(chat) == pid

    job = chat.view()["endpoint"]["job"]
    os.kill(pid, signal.SIGKILL)
    chat.wait(lambda view: view["endpoint"]["listening"] and view["endpoint"]["job"] > job, "a new endpoint listens")
    assert request(port).status == 200

    with socket.create_server(("127.0.0.1", other)):
        chat.apply(slice="1g.10gb", listen=other, server=("--version", "2"))
        chat.wait(lambda view: "another program uses the port" in (view["endpoint"]["reason"] or ""), "it says why")
    chat.run("restart")
    chat.wait(lambda view: view["endpoint"]["listening"], "it listens on the new port")
    assert request(other).status == 200
