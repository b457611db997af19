"""Replicas that pass their checks and fail requests: restarts, and updates that must or must not stop."""

import concurrent.futures
import contextlib
import json
import pathlib
import re
import socket
import threading

import pytest

from clocks import Clock
from harness import until
from services import GUIDE_QOS, Events, HeldRequest, Services, free_port, request

pytestmark = pytest.mark.slow

PROBE = '/v1/completions {"prompt": "Hi", "max_tokens": 1}'
PASSING_PROBE = "/health {}"
BAD = "/status?code=500"
TOOLS = "/tools"


def is_in_transition(replica):
    """It waits for a process, and fails or is stopped if the clock overtakes that process."""
    if replica["state"] == "draining":
        return not replica["open"]
    return replica["state"] in ("waiting", "loading", "stopping")


class Site:
    """The service `chat` on an A100, with a clock that the test moves."""

    def __init__(self, box, machine="a100-80gb:1", **keys):
        self.clock, self.port, self.divvy = Clock(box), free_port(), box.divvy
        self.clock.include_endpoints(box)
        box.machine.up(machine)
        self.divvy.configure(f"mode_hold: 0s\ndriver_timeout: 1d\ngpus: {{default: {{pool: queue}}}}\n{GUIDE_QOS}")
        self.keys = {"slice": "1g.10gb", "replicas": 2, "listen": self.port, "probe": PROBE, **keys}
        self.chat = Services(self.divvy.start()).apply(**self.keys)
        self.old = self.chat.wait_ready(self.keys["replicas"])
        self.chat.wait(lambda view: view["endpoint"]["listening"], "it listens")
        self.events = Events(self.divvy)
        self.has_client = False

    def update(self, *server):
        self.chat.apply(**{**self.keys, "server": ("--version", "new", *server)})

    def ask(self, path="/"):
        return request(self.port, path, b"{}").status

    def hold(self, count):
        """Opens streams, and returns them once the endpoint and each replica have reported them to divvyd."""
        streams = [HeldRequest(self.port) for _ in range(count)]
        self.chat.wait(lambda view: view["endpoint"]["open"] == count, "the endpoint reports the streams")
        self.chat.wait_open(*streams)
        return streams

    @contextlib.contextmanager
    def client(self, *paths):
        """Asks for the paths in turn. It begins once divvyd has counted some of its requests."""
        done, statuses = threading.Event(), []

        def run():
            while not done.wait(0.02):
                statuses.extend(self.ask(path) for path in paths)

        thread = threading.Thread(target=run)
        thread.start()
        self.has_client = True
        try:
            self.wait_for_requests(20)
            yield statuses
        finally:
            self.has_client = False
            done.set()
            thread.join()

    def wait_for_requests(self, count):
        """Until the endpoint has reported that so many more have ended, and divvyd has had its turn."""
        wanted = self.status()["requests"] + count + 1  # the client's last one may be open
        until(lambda: self.status()["requests"] >= wanted, "the endpoint reports")
        self.chat.view()

    def step(self, seconds):
        """Moves the clock no faster than the endpoint and the client work."""
        self.clock.move(seconds)
        if self.has_client:
            self.wait_for_requests(1)
        else:
            request(self.port, "/health")  # wakes the endpoint's loop

    def pass_time(self, seconds):
        for _ in range(seconds // 5):
            self.step(5)

    def pass_time_until(self, true, what, step=1):
        def there(view):
            if true(view):
                return True
            if not any(is_in_transition(replica) for replica in view["replicas"]):
                self.step(step)
            return False

        self.chat.wait(there, what)

    def status(self):
        return json.loads((self.chat.directory / "endpoint/status").read_text())

    def wait_stalled(self):
        return self.chat.wait(lambda view: view["update_stalled"] and view, "the update has stopped")

    def wait_updated(self, version):
        self.pass_time_until(lambda view: view["state"] == "ready", "the update has ended")
        assert len(self.ready_jobs(version)) == self.keys["replicas"]

    def ready_jobs(self, version):
        return [replica["job"] for replica in self.chat.replicas("ready") if replica["version"] == version]

    def restart_divvyd(self):
        self.divvy.kill()
        self.divvy.start()


@pytest.mark.parametrize("replicas, qos", [(1, "normal"), (2, "serving")])
def test_a_replica_that_fails_its_probe_too_is_restarted_in_its_place(box, replicas, qos):
    site = Site(box, replicas=replicas, slice="3g.40gb", qos=qos)
    waiting = site.divvy.submit("--gpus", "1", "--time", "1h", "--", "true")
    broken = site.old[0]["job"]
    site.chat.set("broken", job=broken)
    while not site.chat.replicas()[0]["failed_requests"]:
        site.ask()
    site.restart_divvyd()
    site.pass_time_until(lambda view: view["replicas"][0]["job"] != broken, "it has failed")
    new = site.chat.wait_replica(1, "ready", after_job=broken)
    assert "failed its clients' requests, and the endpoint's probe too" in new["reason"]
    assert [replica["job"] for replica in site.chat.wait_ready(replicas)[1:]] == [r["job"] for r in site.old[1:]]
    assert [site.ask() for _ in range(4)] == [200] * 4
    assert site.divvy.show(waiting)["state"] == "pending"


@pytest.mark.parametrize(
    "server, path",
    [((), BAD), (("--set", "full"), "/"), (("--set", "embedding", "--version", "--embeddings"), BAD)],
    ids=["bad requests", "full servers", "an embedding model"],
)
def test_failures_that_are_not_the_servers_fault_restart_nothing(box, server, path):
    site = Site(box, server=server)
    with site.client(path) as statuses:
        site.pass_time(60)
        assert all(replica["failed_requests"] for replica in site.chat.replicas())
    assert min(statuses) >= 500
    assert site.ready_jobs(1) == [replica["job"] for replica in site.old]
    assert site.chat.view()["state"] == "ready" and request(site.port, "/health").status == 200


@pytest.mark.parametrize("paths", [(BAD,), (BAD, BAD, BAD, "/")], ids=["alone", "beside good requests"])
def test_a_client_whose_requests_fail_everywhere_stops_no_update(box, paths):
    site = Site(box, replicas=3)
    with site.client(*paths):
        site.update()
        site.wait_updated(2)
    assert [replica["failures"] for replica in site.chat.wait_ready(3)] == [0] * 3


@pytest.mark.parametrize(
    "replicas, profile, kept", [(1, "1g.10gb", 1), (3, "2g.20gb", 2)], ids=["the only replica", "no spare slice"]
)
def test_an_update_whose_requests_fail_stops_although_the_probe_passes(box, replicas, profile, kept):
    site = Site(box, replicas=replicas, slice=profile, probe=PASSING_PROBE, sleep_after="10m")
    waiting = site.divvy.submit("--gpus", "1", "--time", "1h", "--", "true")
    with site.client("/"):
        site.update("--set", "broken")
        assert site.wait_stalled()["state"] == "updating"
    waited = site.chat.run("show", "--wait", "1s", check=False)
    assert waited.returncode == 1 and "after 1s" in waited.stderr
    for said in waited.stderr, site.chat.run("show").stdout:
        assert re.search(r"stopped at chat.1: .* new version failed (\d+) of \1 .* old version failed 0 of \d", said)
        assert "divvy service undo chat" in said and "divvy service restart chat --force" in said

    site.restart_divvyd()
    site.clock.move(3600)  # a night without requests
    site.chat.wait(lambda view: site.ask("/status?code=400") and not site.status()["failing"], "failures are forgotten")
    survivors = [replica["job"] for replica in site.old[-kept:]]
    assert site.ready_jobs(1) == survivors and site.chat.view()["update_stalled"]

    site.chat.run("undo")
    assert set(survivors) <= {replica["job"] for replica in site.chat.wait_ready(replicas)}
    assert [site.ask() for _ in range(6)] == [200] * 6
    assert site.divvy.show(waiting)["state"] == "pending"


@pytest.mark.parametrize(
    "replicas, profile, kept", [(1, "1g.10gb", 1), (3, "2g.20gb", 2)], ids=["the only replica", "no spare slice"]
)
def test_a_held_update_stays_held_through_maintenance(box, replicas, profile, kept):
    site = Site(box, replicas=replicas, slice=profile, probe=PASSING_PROBE)
    with site.client("/"):
        site.update("--set", "broken")
        site.wait_stalled()
    site.divvy.run("maintenance", "begin", "--wait", "1m")
    site.restart_divvyd()
    site.divvy.run("maintenance", "end")
    site.chat.wait(lambda view: len(site.ready_jobs(1)) == kept and site.ready_jobs(2), "both versions are back")
    site.pass_time(120)
    assert len(site.ready_jobs(1)) == kept and site.chat.view()["update_stalled"]
    assert 200 in [site.ask() for _ in range(6)]


def test_a_held_replica_leaves_its_gpu_to_the_old_one_whose_gpu_has_failed(box):
    site = Site(box, "a100-80gb:3", replicas=2, slice="7g.80gb", probe=PASSING_PROBE)
    with site.client("/"):
        site.update("--set", "broken")
        site.wait_stalled()
    for replica in site.old:
        box.machine.sim("fault", f"gpu{replica['placement'][0]['gpu']}", "xid:79")
    failed = {replica["job"] for replica in site.old}
    site.chat.wait(lambda view: set(site.ready_jobs(1)) - failed, "the old version is back")
    assert site.chat.view()["update_stalled"]
    until(lambda: [site.ask() for _ in range(6)] == [200] * 6, "every request succeeds")


def test_a_stopped_update_outlasts_restarts_of_its_replica_and_continues_once_that_works(box):
    site = Site(box)
    first = max(replica["job"] for replica in site.old) + 1
    for job in range(first, first + 10):
        site.chat.set("broken", job=job)
    with site.client("/", "/"):
        site.update()
        site.wait_stalled()
        site.pass_time_until(lambda view: site.events.all(change="backoff"), "it is restarted")
        assert site.ready_jobs(1) == [replica["job"] for replica in site.old]
        for job in range(first, first + 10):
            site.chat.clear("broken", job=job)
        site.pass_time_until(lambda view: not view["update_stalled"], "the update continues")
        site.wait_updated(2)
    assert site.events.all(change="update-resumed")


@pytest.mark.parametrize(
    "fault, paths",
    [("toolless", (TOOLS, TOOLS, "/", "/", "/")), ("toolless", (BAD, *[TOOLS] * 9)), ("renamed", ("/",))],
    ids=["two in five", "beside a bad client", "404"],
)
def test_a_version_that_fails_more_requests_replaces_no_working_replica(box, fault, paths):
    site = Site(box, replicas=1, probe=PASSING_PROBE)
    with site.client(*paths):
        site.update("--set", fault)
        site.wait_stalled()
        site.pass_time(120)
    assert site.ready_jobs(1) == [site.old[0]["job"]] and site.chat.view()["update_stalled"]


def test_a_version_that_cuts_its_streams_replaces_no_working_replica(box):
    site = Site(box, replicas=1, probe=PASSING_PROBE)
    stream, _ = site.hold(2)  # so the new replica is less busy even while it is asked for its models
    site.update("--set", "cutting")
    site.chat.wait(lambda view: len(site.chat.links()) == 2, "the new replica is ready")
    cut = HeldRequest(site.port)
    site.chat.set("release", job=cut.job)
    assert not cut.completes()
    site.wait_stalled()
    assert site.ready_jobs(1) == [stream.job]
    site.chat.set("release")


def test_a_version_that_refuses_at_once_does_not_attract_the_requests_of_busy_replicas(box):
    site = Site(box, probe=PASSING_PROBE)
    streams = site.hold(2)
    site.update("--set", "renamed")
    site.chat.wait(lambda view: site.ask() == 404, "the new replica is ready")
    site.wait_stalled()
    assert [site.ask() for _ in range(12)].count(404) == 4
    site.chat.set("release")
    assert all(stream.completes() for stream in streams)


def test_a_version_that_answers_nothing_replaces_no_working_replica(box):
    site = Site(box, replicas=1, probe=PASSING_PROBE)
    stream, _ = site.hold(2)  # so the new replica is less busy even while it is asked for its models
    site.update("--set", "stuck")
    site.chat.wait(lambda view: len(site.chat.links()) == 2, "the new replica is ready")
    with socket.create_connection(("127.0.0.1", site.port)) as client:
        client.sendall(b"POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 2\r\n\r\n{}")
        until(lambda: len(site.status()["asked"]) == 2, "it has the request")
        site.chat.wait(lambda view: view["endpoint"]["open"] == 3, "divvyd knows that")
        site.clock.move(120)
        assert "the new version has answered none" in site.chat.view()["reason"]
    site.wait_stalled()
    assert site.ready_jobs(1) == [stream.job]
    site.chat.set("release")


def test_a_version_that_loads_while_divvyd_is_down_is_judged_too(box):
    site = Site(box, replicas=1, probe=PASSING_PROBE)
    site.chat.set("loading", job=site.divvy.submit("--time", "1m", "--", "true") + 1)
    with site.client("/"):
        site.update("--set", "broken")
        new = site.chat.wait_replica(1, "loading")["job"]
        status = pathlib.Path(site.divvy.show(new)["argv"][1].removeprefix("--dir="), "status")
        site.divvy.kill()
        site.chat.clear("loading", job=new)
        until(lambda: status.exists() and json.loads(status.read_text())["loaded"], "it has loaded")
        site.divvy.start()
        site.wait_stalled()
    assert site.ready_jobs(1) == [site.old[0]["job"]]


@pytest.mark.parametrize("verb", ["apply", "restart"])
def test_only_force_continues_a_held_update(box, verb):
    site = Site(box, probe=PASSING_PROBE)
    with site.client("/"):
        site.update("--set", "renamed")
        site.wait_stalled()
        site.update("--set", "renamed")
        site.chat.run("restart")
        site.wait_stalled()
        assert site.ready_jobs(1) == [replica["job"] for replica in site.old]
        target = "chat" if verb == "restart" else box.folder / "chat.yaml"
        site.divvy.run("service", verb, target, "--force", "--wait", "5m")
    assert not site.ready_jobs(1) and site.ask() == 404


def test_a_wait_outlasts_a_hold_that_ends_when_the_clients_have_changed(box):
    site = Site(box, replicas=1, probe=PASSING_PROBE)
    with site.client(TOOLS):
        site.update("--set", "toolless")
        site.wait_stalled()
    with concurrent.futures.ThreadPoolExecutor() as pool, site.client("/", "/", "/"):
        waited = pool.submit(site.chat.run, "show", "--wait", "5m")
        site.wait_updated(2)
        waited.result()


def test_a_restart_or_new_keys_wait_for_no_requests(box):
    site = Site(box)
    assert site.ask() == 200
    until(lambda: site.status()["requests"], "the endpoint reports that it is in use")
    site.chat.run("restart")
    site.chat.wait(lambda view: not site.ready_jobs(1) or view["update_held"], "it has ended")
    assert not site.chat.view()["update_held"]
    site.chat.wait_ready(2)
    keys = box.folder / "keys"
    keys.touch(0o600)
    keys.write_text("alice sk-0123456789abcdef\n")
    site.chat.apply(**site.keys, keys=str(keys))
    site.chat.wait(lambda view: not site.ready_jobs(2) or view["update_held"], "it has ended")
    assert not site.chat.view()["update_held"]


def test_undo_does_not_wait_for_the_replicas_that_drain(box):
    site = Site(box, probe=PASSING_PROBE)
    streams = site.hold(2)
    site.chat.apply(**{**site.keys, "server": ("--set", "renamed")})
    site.pass_time_until(lambda view: len(site.chat.replicas("draining")) == 2, "both old replicas drain", 10)
    site.chat.run("undo")
    site.chat.wait(lambda view: [site.ask() for _ in range(10)] == [200] * 10, "it works again")
    site.chat.set("release")
    assert all(stream.completes() for stream in streams)


def test_undo_does_not_wait_for_a_drain_in_the_only_spare_place(box):
    site = Site(box, probe=PASSING_PROBE, replicas=1, slice="3g.40gb")
    (stream,) = site.hold(1)
    site.chat.apply(**{**site.keys, "server": ("--set", "renamed")})
    site.pass_time_until(lambda view: site.chat.replicas("draining"), "the old replica drains", 10)
    site.clock.move(180)  # beyond the time for a replica whose place is needed
    site.chat.run("undo", "--gap")
    site.pass_time_until(lambda view: site.ready_jobs(1), "the old version is back")
    assert site.ask() == 200
    site.chat.set("release")
    assert stream.completes()


def test_the_only_client_of_a_service_with_affinity_stops_a_bad_update(box):
    site = Site(box, probe=PASSING_PROBE, affinity=True)
    with site.client("/"):
        site.pass_time(10)  # the endpoint reports its counts
        site.update("--set", "broken")
        site.pass_time_until(lambda view: view["update_stalled"], "the update has stopped", 5)
        until(lambda: site.ask() == 200, "an old replica serves the client")
    assert "only new clients reach" in site.chat.run("show").stdout
