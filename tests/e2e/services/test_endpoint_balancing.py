"""Which replica the endpoint chooses: failing replicas, a burst after a wake, and affinity."""
import contextlib

import pytest

from endpoint_program import OK, Replica, accept_at_any, endpoint, get, link, link_replicas, unstarted  # noqa: F401  (fixtures)
from harness import until
from prometheus_text import scrape
from services import connect, free_port, request

ERROR = b"HTTP/1.1 500 Error\r\nContent-Length: 0\r\n\r\n"


def ask(endpoint, replicas, answers=(), fields="", source="127.0.0.1"):
    """One whole request. `answers` has those that differ from OK, by replica. Returns the replica that got it."""
    client = endpoint.client(get("/a", fields), source)
    replica, server, _ = accept_at_any(replicas)
    server.send(dict(answers).get(replica, OK))
    server.close()
    client.rest()
    return replica


@pytest.mark.parametrize("failure", [ERROR, b"", OK[:-1]], ids=["500", "no response", "cut"])
def test_a_failing_replica_is_avoided_and_tried_again_at_growing_intervals(endpoint, failure):
    replicas = broken, _ = link_replicas(endpoint, 2)

    def attracted(count, answer=failure):
        return [ask(endpoint, replicas, {broken: answer}) for _ in range(count)].count(broken)
    assert attracted(6) == 3
    endpoint.wait(failing=[{"serial": 1, "count": 3}])
    for wait in 10, 20, 40, 80, 160, 300:
        endpoint.pass_time(wait)
        assert attracted(4) == 1
    endpoint.pass_time(200)
    assert attracted(10) == 0
    endpoint.pass_time(100)
    assert attracted(10, OK) == 5
    endpoint.wait(failing=[])


def test_the_last_replicas_get_requests_though_they_fail_and_client_errors_do_not_count(endpoint):
    replicas = link_replicas(endpoint, 2)
    for status in b"400", b"501":
        for _ in range(6):
            ask(endpoint, replicas, dict.fromkeys(replicas, ERROR.replace(b"500", status)))
    assert [ask(endpoint, replicas, dict.fromkeys(replicas, ERROR)) for _ in range(10)].count(replicas[0]) == 5
    until(lambda: {one["serial"]: one["count"] for one in endpoint.status()["failing"]} == {1: 5, 2: 5}, "both fail")
    endpoint.pass_time(600)
    endpoint.catch_up()
    endpoint.wait(failing=[])


def test_held_requests_are_spread_over_the_replicas_as_they_become_ready(endpoint):
    first, second = Replica(endpoint, 1), Replica(endpoint, 2)
    endpoint.control(sleeps=True, replicas=[{"serial": n, "number": n, "starting": True} for n in (1, 2, 3)])
    clients = [endpoint.client(get()) for _ in range(18)]
    endpoint.wait(held=18)
    endpoint.link(first)
    endpoint.wait(open=6, held=12)
    first.serve()
    endpoint.wait(open=6, held=11)
    clients.append(endpoint.client(get("/late")))
    endpoint.wait(open=6, held=12)
    endpoint.link(first, second)
    endpoint.wait(open=12, held=6)
    assert {second.accept()[1].split()[1] for _ in range(5)} == {b"/a"}
    endpoint.pass_time(30)  # the third is still loading
    endpoint.wait(open=18, held=0)


def test_with_affinity_a_client_moves_only_when_its_replica_leaves_or_fails(unstarted):
    endpoint = unstarted.start(options=["--affinity"])
    replicas = first, second, third = [Replica(endpoint, serial) for serial in (1, 2, 3)]
    clients = [{"source": "127.0.0.8"}, {"source": "127.0.0.9"},
               {"fields": "X-Forwarded-For: 10.0.0.1\r\n"}, {"fields": "X-Session-Id: a\r\n", "source": "127.0.0.8"}]

    def chosen():
        return [ask(endpoint, replicas, **client) for client in clients]
    link(endpoint, first, second)
    before = chosen()
    assert before[0] != before[1] and before[2:] == before[:2]
    assert ask(endpoint, replicas, fields="X-Session-Id: a\r\n") == before[3]
    assert ask(endpoint, replicas, fields="X-Forwarded-For: 127.0.0.9\r\n", source="127.0.0.8") == before[0]
    link(endpoint, first, second, third)
    assert chosen() == chosen() == before

    link(endpoint, before[0], third)
    after = chosen()
    assert after[::2] == before[::2] and before[1] not in after
    link(endpoint, first, second, third)
    assert chosen() == after
    tried = [ask(endpoint, replicas, {after[0]: ERROR}, **clients[0]) for _ in range(5)]
    assert tried[:3] == [after[0]] * 3 and tried[3] == tried[4] != after[0]
    assert ask(endpoint, replicas, {after[0]: ERROR}, **clients[2]) == after[0]  # another client's errors move nobody
    assert ask(endpoint, replicas, **clients[2]) != after[0]


@pytest.mark.slow
def test_a_failing_replica_is_shown(services):
    port = free_port()
    chat = services.apply(slice="1g.10gb", listen=port)
    chat.wait_ready(1)
    for _ in range(3):
        assert request(port, "/status?code=500").status == 500
    chat.wait(lambda view: view["replicas"][0]["failed_requests"] == 3, "one client's failures are in the view")
    assert chat.view()["state"] != "down" and request(port, "/health").status == 200
    with contextlib.closing(connect(port)) as other:
        other.request("GET", "/status?code=500", headers={"X-Forwarded-For": "10.0.0.2"})
        assert other.getresponse().status == 500
    chat.wait(lambda view: view["replicas"][0]["failed_requests"] == 4, "the failures are in the view")
    shown = " ".join(chat.run("show").stdout.split())
    assert "down, 1 of 1 replica ready, 1 failing" in shown and "its last 4 requests failed" in shown
    assert "preferred" not in shown and "requests fail at every" in chat.divvy.run("service").stdout
    assert chat.run("show", "--wait", "0.1s", check=False).returncode == 1
    until(lambda: request(port, "/health").status == 503, "/health fails")
    assert scrape(chat.divvy)["divvy_service_replicas_failing"] == [({"service": "chat"}, 1)]
    assert request(port).status == 200
    chat.wait(lambda view: view["replicas"][0]["failed_requests"] == 0, "it has recovered")
    until(lambda: request(port, "/health").status == 200, "/health passes")
