"""divvy-web without a browser: who gets in, what is forwarded, logs, and the wall board."""
import json
import os
import pathlib
import signal
import socket
import stat
import struct

import pytest

import harness
from harness import until
from malformed_requests import malformed_requests
from web_process import WebProcess

FOREIGN = "https://site.example"


@pytest.fixture
def page(divvy):
    with WebProcess(divvy, "--port", 0) as page:
        yield page.log_in()


def held_job(divvy, *options):
    return divvy.submit("--hold", "--gpus", "1", *options, "--", "divvy-probe")


@pytest.mark.smoke
def test_the_page_reads_and_controls_jobs_but_cannot_run_code(divvy, page):
    job = held_job(divvy, "--begin", "now+1hour")
    assert page.get("/session").json()["host"] == socket.gethostname()
    assert [seen["id"] for seen in page.get("/v1/jobs?state=pending").json()["jobs"]] == [job]
    assert page.get("/v1/jobs/99").json() == divvy.ask("GET", "/v1/jobs/99")[1]
    spec = {"request": {"kind": "nothing", "count": 1}, "argv": ["true"], "env": [], "cwd": "/"}
    for method, path in [("POST", "/v1/jobs"), ("POST", "/v1/batch"), ("POST", f"/v1/jobs/{job}/again"),
                         ("PATCH", f"/v1/jobs/{job}"), ("POST", "/v1/services"), ("POST", "/v1/layout"),
                         ("DELETE", "/v1/leases/1"), ("POST", f"/v1/jobs/{job}/cancel/../again")]:
        assert page.request(method, path, spec).status == 403, path
    assert len(divvy.json("queue")["jobs"]) == 1
    for action, held in ("release", False), ("hold", True):
        assert page.request("POST", f"/v1/jobs/{job}/{action}", {}).status < 300
        assert bool(divvy.show(job)["hold"]) == held
    assert page.request("POST", f"/v1/jobs/{job}/cancel").status < 300
    assert divvy.wait(job)["state"] == "cancelled"
    divvy.kill()
    assert page.get("/v1/status").status == 502
    divvy.start()
    assert page.get("/v1/status").status == 200


def test_the_page_of_other_servers_cannot_cancel_a_local_job(divvy):
    job = held_job(divvy)
    with WebProcess(divvy, "--port", 0, before=("--host", "gpu01.invalid")) as page:
        assert page.log_in().request("POST", f"/v1/jobs/{job}/cancel").status == 403
    assert divvy.show(job)["state"] == "pending"


def test_other_sites_are_refused(divvy, page):
    job = held_job(divvy)
    for method, path in ("GET", "/v1/jobs"), ("POST", f"/v1/jobs/{job}/cancel"), ("DELETE", "/v1/leases/1"):
        for headers in ({"Origin": FOREIGN}, {"Origin": "null"}, {"Origin": "http://localhost:1"},
                        {"Sec_Fetch_Site": "cross-site"}, {"Sec_Fetch_Site": "same-site"},
                        {"Sec_Fetch_Site": "cross-site", "Sec_Fetch_Mode": "navigate"}):
            response = page.request(method, path, **headers)
            assert response.status == 403 and "own page" in response.json()["error"]["message"], headers
    assert page.request("POST", f"/v1/jobs/{job}/cancel", Divvy_Page=None).status == 403
    preflight = page.request("OPTIONS", f"/v1/jobs/{job}/cancel", Origin=FOREIGN, Divvy_Page=None)
    assert preflight.status == 403 and "Access-Control-Allow-Origin" not in preflight.headers
    for path in "/", "/v1/jobs":
        assert page.get(path, Host=f"site.example:{page.port}").status == 403
    assert divvy.show(job)["state"] == "pending"


def test_a_key_works_once_and_a_cookie_only_in_its_process(divvy, page):
    assert page.request("POST", "/session", {"key": page.key}).status == 401
    for body in {"key": ""}, {"key": 1}, [], None:
        assert page.request("POST", "/session", body).status == 401
    for path in "/v1/jobs", "/session", "/log?job=1":
        assert page.get(path, Cookie=None).status == 401
    page.new_link()
    response = page.request("POST", "/session", {"key": page.key})
    assert response.headers["Set-Cookie"] == f"{page.cookie}; HttpOnly; SameSite=Strict"
    with WebProcess(divvy, "--port", 0) as other:
        name, value = other.log_in().cookie.split("=")
        assert name != page.cookie.split("=")[0], "a browser would keep only one of the cookies"
        assert other.get("/v1/jobs", Cookie=page.cookie).status == 401
        assert other.get("/v1/jobs", Cookie=f"{name}={page.cookie.split('=')[1]}").status == 401
        assert other.get("/v1/jobs", Cookie=f"{page.cookie}; {name}={value}").status == 200


def test_a_key_expires(box, divvy):
    clock = box.folder / "web-clock"
    clock.write_bytes(struct.pack("q", 0))

    def move_to(seconds):
        with open(clock, "r+b") as file:
            file.write(struct.pack("q", seconds))
    env = {"LD_PRELOAD": str(harness.BUILD / "tests/e2e/libwall_clock.so"), "BOOT_CLOCK": str(clock)}
    with WebProcess(divvy, "--port", 0, env=env) as page:
        move_to(301)
        assert page.request("POST", "/session", {"key": page.key}).status == 401
        page.new_link()
        page.log_in()


def test_every_response_has_the_security_headers(page):
    for response in page.get("/"), page.get("/v1/status"), page.get("/", Host="site.example"):
        policy = response.headers["Content-Security-Policy"]
        assert "default-src 'none'; script-src 'self';" in policy and "frame-ancestors 'none'" in policy
        assert (response.headers["Referrer-Policy"], response.headers["Cache-Control"]) == ("no-referrer", "no-store")


def test_requests_are_limited(page):
    assert page.get("/v1/status", Padding="x" * 7000).status == 200
    assert page.get("/v1/status", Padding="x" * 8200).status == 431
    assert page.request("POST", "/session", {"key": "x" * 5000}).status == 413
    until(lambda: len(os.listdir(f"/proc/{page.process.pid}/task")) == 2, "earlier connections are closed")
    connections = [socket.create_connection(("127.0.0.1", page.port), harness.PATIENCE) for _ in range(65)]
    assert connections[-1].recv(1) == b""
    for connection in connections:
        connection.close()


def test_a_log_is_read_in_parts_without_splitting_characters(box, divvy, page):
    log = box.folder / "out"
    job = divvy.submit("--hold", "--gpus", "1", "--output", log, "--error", box.folder / "err", "--",
                       "sh", "-c", "echo oops >&2")
    assert page.get(f"/log?job={job}").status == 404
    divvy.run("release", job)
    divvy.wait(job)
    assert page.get(f"/log?job={job}&stream=stderr").json()["text"] == "oops\n"
    text = "".join(f"第{line}行 <b>\n" for line in range(9000))
    log.write_bytes(text.encode() + b"\0\xff\n" + "行".encode()[:2])
    parts = [page.get(f"/log?job={job}&offset=0").json()]
    while parts[-1]["text"]:
        parts.append(page.get(f"/log?job={job}&offset={parts[-1]['next']}").json())
    assert "".join(part["text"] for part in parts) == text + "??\n"
    assert max(len(part["text"].encode()) for part in parts) <= 65536
    tail = page.get(f"/log?job={job}").json()
    assert tail["path"] == str(log) and tail["offset"] > 0 and tail["text"].startswith("第")
    log.write_text("truncated\n")
    assert page.get(f"/log?job={job}&offset={tail['next']}").json()["text"] == "truncated\n"
    log.unlink()
    os.mkfifo(log)
    assert "regular file" in page.get(f"/log?job={job}").json()["error"]["message"]


def test_the_link_comes_with_an_ssh_command(box, divvy):
    with WebProcess(divvy, env={"SSH_CONNECTION": "192.0.2.9 50000 192.0.2.1 2222"}) as page:
        assert page.link["ssh"].startswith(f"ssh -N -L {page.port}:127.0.0.1:{page.port} -p 2222 ")
        assert page.link["ssh"].endswith("192.0.2.1")
        assert harness.listens_at(page.process) == f"127.0.0.1:{page.port}"
        refused = divvy.run("web", "--port", page.port, check=False)
        assert refused.returncode == 1 and "already in use" in refused.stderr
        with WebProcess(divvy) as second:
            assert second.log_in().port != page.port
    divvy.stop()
    assert divvy.run("web", check=False).returncode == 3


def test_a_host_name_that_could_never_match_is_refused(divvy):
    for name in "https://hub.example", "hub.example:8443":
        assert "without a scheme, port or path" in divvy.run("web", "--allow-host", name, check=False).stderr


def test_a_socket_is_private_and_replaces_no_file(box, divvy):
    path = box.folder / "page.sock"
    with socket.socket(socket.AF_UNIX) as stale:
        stale.bind(str(path))
    with WebProcess(divvy, "--socket", path, "--allow-host", "hub.example") as page:
        assert stat.S_IMODE(path.stat().st_mode) == 0o600
        assert f"-L 8473:{path} " in page.link["ssh"]
        assert page.log_in().get("/v1/status", Host="hub.example").status == 200
        assert "already exists" in divvy.run("web", "--socket", path, check=False).stderr
    path.write_text("notes")
    assert divvy.run("web", "--socket", path, check=False).returncode == 1
    assert path.read_text() == "notes"


@pytest.mark.root
def test_another_user_cannot_connect(page):
    connect = f"exec 3<>/dev/tcp/127.0.0.1/{page.port}; printf 'GET / HTTP/1.0\\r\\n\\r\\n' >&3; cat <&3"
    assert harness.run("bash", "-c", connect).stdout.startswith("HTTP/1.")
    assert harness.run("setpriv", "--reuid=4242", "bash", "-c", connect, check=False).stdout == ""


@pytest.mark.root
def test_another_user_is_refused_after_closing_the_connection(divvy, page):
    """The kernel lists a closed socket as root's."""
    job = held_job(divvy)
    request = (f"POST /v1/jobs/{job}/cancel HTTP/1.1\r\nHost: localhost\r\nCookie: {page.cookie}\r\n"
               "Divvy-Page: 1\r\nContent-Length: 0\r\n\r\n")
    threads = pathlib.Path(f"/proc/{page.process.pid}/task")
    until(lambda: len(list(threads.iterdir())) == 2, "earlier connections are closed")
    page.process.send_signal(signal.SIGSTOP)
    try:
        until(lambda: all("T (stopped)" in (one / "status").read_text() for one in threads.iterdir()), "it stops")
        harness.run("setpriv", "--reuid=4242", "bash", "-c", f'printf %s "$0" >/dev/tcp/127.0.0.1/{page.port}', request)
        until(lambda: f":{page.port:04X} 05 " in pathlib.Path("/proc/net/tcp").read_text(), "it is in FIN_WAIT2")
    finally:
        page.process.send_signal(signal.SIGCONT)
    assert page.get("/session").status == 200  # connections are accepted in order
    until(lambda: len(list(threads.iterdir())) == 2, "all requests are handled")
    assert divvy.show(job)["state"] == "pending"


def test_no_other_program_can_answer_the_link_on_ipv6(divvy):
    """Browsers try ::1 first for localhost, and would give the key to a page served there."""
    try:
        other = socket.create_server(("::1", 0), family=socket.AF_INET6)
    except OSError:
        pytest.skip("the host lacks: IPv6")
    with other:
        refused = harness.run("timeout", harness.PATIENCE, divvy.client, "web", "--port", other.getsockname()[1],
                              env=divvy.env, check=False)
    assert refused.returncode == 1 and "already in use" in refused.stderr
    with WebProcess(divvy, "--port", 0) as page, pytest.raises(OSError, match="already in use"):
        socket.create_server(("::1", page.port), family=socket.AF_INET6)


@pytest.mark.slow
def test_it_exits_cleanly_amid_idle_clients_and_malformed_requests(divvy):
    for _ in range(50):
        with WebProcess(divvy, "--port", 0) as page:
            with socket.create_connection(("127.0.0.1", page.port)), malformed_requests(page.port):
                page.process.terminate()
                assert page.process.wait(harness.PATIENCE) == 0


# ---- the wall board ----

def test_the_board_is_off_until_configured(divvy):
    assert "the board is off" in divvy.run("web", "--board", check=False).stderr
    divvy.configure('board: {listen: "127.0.0.1:0"}\n')
    assert "names" in divvy.run("web", "--board", check=False).stderr


@pytest.mark.smoke
def test_the_board_is_read_only_and_shows_only_the_allowed_names(box, machine):
    user = harness.run("id", "-un").stdout.strip()
    settings = f"accounts: {{genomics: {{users: [{user}]}}}}\ncards: {{default: {{pool: queue}}}}\n"
    box.divvy.configure(settings)
    divvy = box.divvy.start()
    job = divvy.submit("--gpus", "2", "--name", "secret", "--", "divvy-probe", "--seconds", "600")
    divvy.wait_state(job, "running")
    (box.folder / "jobs.txt").write_text("--gpus 1 --name secret -- divvy-probe\n" * 3)
    divvy.run("submit", "--batch", box.folder / "jobs.txt")
    for names, shown, hidden in ("users", user, []), ("accounts", "genomics", [user]), ("none", None, [user, "genomics"]):
        divvy.configure(settings + f'board: {{listen: "127.0.0.1:0", names: {names}, hosts: [wall.example]}}\n')
        with WebProcess(divvy, "--board") as board:
            document = board.get("/board.json", Host="wall.example").json()
            assert document["inventory"]["cards"][0]["hold"]["user"] == shown
            rows = [(row["user"], row["sweep"]) for row in document["pending"]["jobs"]]
            assert rows == [(shown, {"words": {"waiting": 3}})]
            text = json.dumps({**document, "host": ""})
            assert [word for word in ("secret", "divvy-probe", *(f'"{name}"' for name in hidden)) if word in text] == []
            assert "Uid:\t0\t" not in pathlib.Path(f"/proc/{board.process.pid}/status").read_text()
            assert board.get("/board.json", Host="192.0.2.1:8473").status == 200
            assert board.get("/board.json", Host="site.example").status == 403
            assert board.get("/v1/jobs").status == 404
            assert board.request("POST", f"/v1/jobs/{job}/cancel").status == 403
    divvy.run("cancel", job)


def test_the_board_hides_accounts_that_are_user_names(divvy):
    """A user who is in no account is charged under their own name."""
    user = harness.run("id", "-un").stdout.strip()
    job = divvy.submit("--gpus", "2", "--", "divvy-probe", "--seconds", "600")
    divvy.wait_state(job, "running")
    assert divvy.show(divvy.submit("--gpus", "1", "--", "divvy-probe"))["account"] == user
    divvy.configure('board: {listen: "127.0.0.1:0", names: accounts}\n')
    with WebProcess(divvy, "--board") as board:
        document = board.get("/board.json").json()
    assert document["inventory"]["cards"][0]["hold"] and document["pending"]["jobs"]
    assert f'"{user}"' not in json.dumps({**document, "host": ""})
    assert document["inventory"]["cards"][0]["draining_for"] is True
