"""Replicas that pass their checks and fail requests: restarts, and updates that must or must not stop."""

import contextlib
import json
import threading

import pytest

from clocks import Clock
from harness import until
from services import GUIDE_QOS, Events, HeldRequest, Services, free_port, request

pytestmark = pytest.mark.slow

PROBE = '/v1/completions {"prompt": "Hi", "max_tokens": 1}'
PASSING_PROBE = "/health {}"
BAD = "/status?code=500"


class Site:
    """The service `chat` on an A100, with a clock that the test moves."""

    def __init__(self, box, **keys):
        self.clock, self.port, self.divvy = Clock(box), free_port(), box.divvy
        self.clock.include_endpoints(box)
        box.machine.up("a100-80gb:1")
        self.divvy.configure(f"mode_hold: 0s\ndriver_timeout: 1d\ngpus: {{default: {{pool: queue}}}}\n{GUIDE_QOS}")
        self.keys = {"slice": "1g.10gb", "replicas": 2, "listen": self.port, "probe": PROBE, **keys}
        self.chat = Services(self.divvy.start()).apply(**self.keys)
        self.old = self.chat.wait_ready(self.keys["replicas"])
        self.chat.wait(lambda view: view["endpoint"]["listening"], "it listens")
        self.events = Events(self.divvy)

    def update(self, *server):
        self.chat.apply(**{**self.keys, "server": ("--version", "new", *server)})

    def update_slowly(self, *server):
        """The first new replica loads for a minute, and so has as long to get its first request."""
        last = self.divvy.submit("--time", "1m", "--", "true")
        self.chat.set("loading", job=last + 1)
        self.update(*server)
        assert self.chat.wait_replica(1, "loading")["job"] == last + 1
        self.pass_time(60)
        self.chat.clear("loading", job=last + 1)

    def ask(self, path="/"):
        return request(self.port, path, b"{}").status

    @contextlib.contextmanager
    def client(self, *paths):
        """Asks for the paths in turn. It begins once divvyd has counted some of its requests."""
        done, statuses = threading.Event(), []

        def run():
            while not done.wait(0.02):
                statuses.extend(self.ask(path) for path in paths)

        thread = threading.Thread(target=run)
        thread.start()
        try:
            until(lambda: len(statuses) >= 20, "it has been answered")
            yield statuses
        finally:
            done.set()
            thread.join()

    def pass_time(self, seconds):
        """In steps, after each of which the endpoint and divvyd have had their turn."""
        for _ in range(seconds // 5):
            self.clock.move(5)
            before = self.status()["requests"]
            until(lambda: self.status()["requests"] > before, "the endpoint reports")
            self.chat.view()

    def pass_time_until(self, true, what):
        def there(view):
            self.clock.move(1)
            request(self.port, "/health")  # wakes the endpoint's loop
            return true(view)

        self.chat.wait(there, what)

    def status(self):
        return json.loads((self.chat.directory / "endpoint/status").read_text())

    def wait_stalled(self):
        def stalled(view):
            if any(replica["failed_requests"] for replica in view["replicas"]):
                self.clock.move(1)
            return view["update_stalled"] and view

        return self.chat.wait(stalled, "the update has stopped")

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
        site.chat.run("show", "--wait", "5m")
    assert [replica["failures"] for replica in site.chat.wait_ready(3)] == [0] * 3
    assert len(site.ready_jobs(2)) == 3 and not site.events.all(change="update-stopped")


@pytest.mark.parametrize(
    "replicas, profile, kept", [(1, "1g.10gb", 1), (3, "2g.20gb", 2)], ids=["the only replica", "no spare slice"]
)
def test_an_update_whose_requests_fail_stops_although_the_probe_passes(box, replicas, profile, kept):
    site = Site(box, replicas=replicas, slice=profile, probe=PASSING_PROBE, sleep_after="10m")
    waiting = site.divvy.submit("--gpus", "1", "--time", "1h", "--", "true")
    with site.client("/"):
        site.update_slowly("--set", "broken")
        view = site.wait_stalled()
    why = "the update has stopped at chat.1: it fails requests, and the old replicas do not"
    assert (view["state"], view["reason"]) == ("updating", why)
    waited = site.chat.run("show", "--wait", "5m", check=False)
    assert waited.returncode == 1 and why in waited.stderr and "divvy service undo chat" in waited.stderr
    assert [site.ask() for _ in range(10)].count(200) >= 9

    site.restart_divvyd()
    site.clock.move(3600)  # a night without requests
    site.chat.wait(lambda view: site.ask("/status?code=400") and not site.status()["failing"], "failures are forgotten")
    survivors = [replica["job"] for replica in site.old[-kept:]]
    assert site.ready_jobs(1) == survivors and site.chat.view()["update_stalled"]

    site.chat.run("undo")
    assert set(survivors) <= {replica["job"] for replica in site.chat.wait_ready(replicas)}
    assert [site.ask() for _ in range(6)] == [200] * 6
    assert site.divvy.show(waiting)["state"] == "pending"


def test_a_stopped_update_outlasts_restarts_of_its_replica_and_continues_once_that_works(box):
    site = Site(box)
    first = max(replica["job"] for replica in site.old) + 1
    for job in range(first, first + 10):
        site.chat.set("broken", job=job)
    with site.client("/", "/"):
        site.update_slowly()
        site.wait_stalled()
        site.pass_time_until(lambda view: site.events.all(change="backoff"), "it is restarted")
        assert site.ready_jobs(1) == [replica["job"] for replica in site.old]
        for job in range(first, first + 10):
            site.chat.clear("broken", job=job)
        site.pass_time_until(lambda view: not view["update_stalled"], "the update continues")
        site.chat.wait_ready(2)
    assert len(site.ready_jobs(2)) == 2 and site.events.all(change="update-resumed")


def test_a_wait_says_why_the_update_stopped_while_an_old_replica_drains(box):
    site = Site(box, probe=PASSING_PROBE)
    streams = [HeldRequest(site.port) for _ in site.old]
    site.update("--set", "broken")
    site.chat.wait(lambda view: site.chat.replicas("draining"), "an old replica drains")
    with site.client("/"):
        site.wait_stalled()
    waited = site.chat.run("show", "--wait", "5m", check=False)
    assert "it fails requests, and the old replicas do not" in waited.stderr
    site.chat.set("release")
    assert all(stream.completes() for stream in streams)
