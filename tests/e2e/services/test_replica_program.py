"""divvy-replica by itself, without divvyd: its status file, relay, log and exit status."""
import concurrent.futures
import json
import os
import pathlib
import signal
import socket
import subprocess

import pytest

import harness
from harness import until
from services import HeldRequest, MockServer, connect, free_port_blocks, request

QUICK = f"20000-{harness.PATIENCE * 1e6:.0f}"  # a check's interval and timeout
both_transports = pytest.mark.parametrize("tcp", [False, True], ids=["socket", "port"])


class Replica(MockServer):
    def __init__(self, folder):
        super().__init__(folder, "chat")
        self.folder = folder / "r1"
        self.folder.mkdir()
        self.socket = self.folder / "server.sock"
        self.log = folder / "chat.1.log"
        self.port = free_port_blocks()
        self.process = None

    def start(self, *options, command=None, tcp=False, env=None):
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(
                [harness.PROGRAMS / "divvy-replica", f"--dir={self.folder}", "--service=chat", "--replica=1",
                 f"--ports={self.port}-{self.port + 19}", "--ready=/health", f"--ready-us={QUICK}",
                 f"--log={self.log}", *options, "--", *(command or self.command("--no-gpu", tcp=tcp))],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                env={**os.environ, "DIVVY_ROOT": str(self.folder.parent / "root"), **(env or {})})
        return self

    def status(self):
        path = self.folder / "status"
        return json.loads(path.read_text()) if path.exists() else None

    def wait(self, true, what):
        return until(lambda: (status := self.status()) and true(status) and status, what)

    def loaded(self):
        return self.wait(lambda status: status["loaded"], "it has loaded")

    def drain(self, number):
        (self.folder / "next").symlink_to(str(number))
        (self.folder / "next").rename(self.folder / "drain")

    def exit_status(self):
        return self.process.wait(harness.PATIENCE)


@pytest.fixture
def replica(box):
    replica = Replica(box.folder)
    yield replica
    if replica.process:
        replica.process.kill()  # the box ends its server
        replica.process.wait()


@pytest.mark.smoke
@both_transports
def test_it_reports_loading_readiness_and_open_requests(replica, tcp):
    replica.set("loading")
    replica.start(tcp=tcp)
    status = replica.wait(lambda s: s["ready"]["text"] == "/health returned 503", "the server answers")
    assert not status["loaded"] and status["ready"]["failures"] == 0
    replica.clear("loading")
    assert replica.loaded()["ready"]["passes"] == 2
    server = request(replica.socket).json()
    assert (server["service"], server["replica"], server["port"]) == ("chat", 1, replica.port if tcp else 0)

    held = [HeldRequest(replica.socket) for _ in range(3)]
    replica.drain(5)
    status = replica.wait(lambda s: s["open"] == 3, "three requests are open")
    assert status["open_since_us"] and not status["drained"]
    replica.set("release")
    assert all(one.completes() for one in held)
    assert replica.wait(lambda s: s["drained"] == 5, "it has drained")["open_since_us"] == 0
    replica.drain(6)
    replica.wait(lambda s: s["drained"] == 6, "it acknowledges the new request")

    replica.process.terminate()
    assert replica.exit_status() == -signal.SIGTERM
    assert replica.log.read_text().endswith("listening\ngot SIGTERM\n")


@both_transports
@pytest.mark.slow
def test_a_completed_request_restarts_the_time_of_the_open_ones(replica, tcp):
    replica.start(tcp=tcp).loaded()
    first = HeldRequest(replica.socket)
    since = replica.wait(lambda s: s["open"] == 1, "one is open")["open_since_us"]
    replica.drain(1)  # it then counts more often
    second = connect(replica.socket)
    second.request("GET", "/", headers={"Connection": "keep-alive"})
    assert second.getresponse().read()
    assert replica.wait(lambda s: s["open"] == 2, "two are open")["open_since_us"] == since
    third = HeldRequest(replica.socket)  # forces a later count: the last one may have found `second` in the backlog
    assert replica.wait(lambda s: s["open"] == 3, "three are open")["open_since_us"] == since
    second.close()
    replica.wait(lambda s: s["open_since_us"] > since and s["open"] == 2, "the time restarts")
    first.connection.close()
    third.connection.close()


def has_stopped(thread):
    try:
        return (thread / "stat").read_text().rpartition(")")[2].split()[0] == "T"
    except (FileNotFoundError, ProcessLookupError):
        return True


def test_a_request_completes_if_the_server_closes_it_long_after_the_client(replica):
    replica.start().loaded()
    server = request(replica.socket).json()["pid"]
    first = HeldRequest(replica.socket)
    replica.drain(1)
    replica.wait(lambda s: s["open"] == 1, "one is open")
    second = connect(replica.socket)
    second.request("GET", "/", headers={"Connection": "keep-alive"})
    assert second.getresponse().read()
    replica.wait(lambda s: s["open"] == 2, "two are open")
    third = HeldRequest(replica.socket)  # forces a count after `second` was accepted
    replica.wait(lambda s: s["open"] == 3, "three are open")
    os.kill(server, signal.SIGSTOP)
    threads = pathlib.Path(f"/proc/{server}/task")
    until(lambda: all(has_stopped(thread) for thread in threads.iterdir()), "the server has stopped")
    second.close()
    since = replica.wait(lambda s: s["open"] == 2, "a count finds the client gone")["open_since_us"]
    os.kill(server, signal.SIGCONT)
    replica.wait(lambda s: s["open_since_us"] > since, "the time restarts")
    first.connection.close()
    third.connection.close()


@both_transports
def test_abandoned_checks_of_a_hung_server_are_not_open_requests(replica, tcp):
    replica.start("--ready-us=20000-200000", "--alive=/live", "--alive-us=20000-200000", tcp=tcp).loaded()
    replica.set("hang")
    status = replica.wait(lambda s: min(s["ready"]["failures"], s["alive"]["failures"]) >= 2, "both checks fail")
    assert status["ready"]["slow"] and status["alive"]["text"] == "/live did not respond in time"
    assert status["alive"]["failing_since_us"]
    replica.drain(1)
    replica.wait(lambda s: s["drained"], "it has drained")
    replica.set("failing")
    replica.clear("hang")
    replica.wait(lambda s: (s["ready"]["text"], s["ready"]["slow"]) == ("/health returned 500", False), "it answers")
    replica.clear("failing")
    status = replica.wait(lambda s: s["ready"]["passes"] == s["alive"]["passes"] == 2, "it has recovered")
    assert status["alive"]["failures"] == status["alive"]["failing_since_us"] == 0


def test_a_connection_that_was_not_accepted_yet_is_open(replica):
    replica.start().loaded()
    server = request(replica.socket).json()["pid"]
    os.kill(server, signal.SIGSTOP)
    with socket.socket(socket.AF_UNIX) as client:
        client.connect(str(replica.socket))
        replica.drain(1)
        assert not replica.wait(lambda s: s["open"] == 1, "it is counted")["drained"]
    replica.wait(lambda s: s["drained"], "it has drained")


@pytest.mark.parametrize("options, tcp", [((), True), (("--relay",), False)], ids=["port", "socket"])
def test_the_relay_copies_large_bodies_and_upgraded_connections(replica, options, tcp):
    replica.start(*options, tcp=tcp).loaded()
    bodies = [os.urandom(size) for size in (1, 16384, 16385, 3_000_000)] * 2
    with concurrent.futures.ThreadPoolExecutor(len(bodies)) as pool:
        assert list(pool.map(lambda body: request(replica.socket, "/echo", body).body, bodies)) == bodies
    connection = connect(replica.socket)
    connection.connect()
    with connection.sock as client:
        client.sendall(b"GET /upgrade HTTP/1.1\r\n\r\nping")
        client.shutdown(socket.SHUT_WR)
        assert client.makefile("rb").read().endswith(b"Upgrade: websocket\r\n\r\nping")
    HeldRequest(replica.socket).connection.close()
    replica.drain(1)
    replica.wait(lambda s: s["drained"], "a client that left is not counted")


def test_placeholders_are_replaced_in_variables_and_after_start(replica, box):
    script = f"echo {{port+9}} $ADDRESS $DIVVY_PORT; until test -e {box.folder}/go; do sleep 0.02; done"
    replica.start("--after-start=sh", "--after-start=-c", f"--after-start={script}",
                  env={"ADDRESS": 'unix:{socket}{"a":1}'})
    line = f'{replica.port + 9} unix:{replica.socket}{{"a":1}} {replica.port}'
    assert not replica.wait(lambda s: line in s["log"], "after_start runs")["loaded"]
    (box.folder / "go").touch()
    replica.loaded()


@pytest.mark.parametrize("options, command, code, error", [
    ((), ["no-such-server", "{socket}"], 127, "cannot run no-such-server: it is not in the service's PATH"),
    ((), ["/etc/passwd", "{socket}"], 126, "cannot start /etc/passwd: Permission denied"),
    (("--after-start=false",), None, 1, "after_start exited with status 1"),
    (("--secret=KEY=/no/key",), None, 1, "cannot read the secret KEY: cannot open /no/key: No such file or directory"),
    (("--secret=KEY=/dev/null",), None, 1, "cannot read the secret KEY: /dev/null is not a regular file"),
])
def test_its_own_failures_are_in_the_status_and_the_log(replica, options, command, code, error):
    assert replica.start(*options, command=command).exit_status() == code
    assert replica.status()["error"] == error and replica.log.read_text().endswith(f"divvy: {error}\n")


def test_the_exit_status_and_the_last_lines_are_passed_on(replica):
    script = r"printf 'one\ntwo\n\n 10%%\r\033[31m\377 90%%\033[0m\rno newline'; exit 7"
    assert replica.start(command=["sh", "-c", script, "{socket}"]).exit_status() == 7
    assert replica.status()["log"] == [" 10%", "? 90%", "no newline"] and replica.status()["error"] == ""


def test_signals_reach_the_server_once(replica):
    replica.set("ignore-term")
    replica.start().loaded()
    for number in signal.SIGUSR1, signal.SIGTERM:
        replica.process.send_signal(number)
        until(lambda: f"got {number.name}" in replica.log.read_text(), f"the server got {number.name}")
    os.kill(request(replica.socket).json()["pid"], signal.SIGKILL)
    assert replica.exit_status() == -signal.SIGKILL and replica.log.read_text().count("got SIG") == 2


def test_a_server_stops_that_started_after_the_supervisor_listed_the_processes(replica, box):
    replica.set("loading")
    replica.start().wait(lambda s: s["ready"]["text"] == "/health returned 503", "the server answers")
    supervisor = box.folder / "divvy-supervise"  # it signals only divvy-replica
    supervisor.symlink_to("/bin/sh")
    with subprocess.Popen([supervisor, "-c", f"kill {replica.process.pid}; read line"], stdin=subprocess.PIPE):
        assert replica.exit_status() == -signal.SIGTERM


def test_secrets_as_editors_save_them(replica, box):
    pem = " -----BEGIN\r\n a \r\n-----END "
    files = {"A": "sk-1\r\n".encode("utf-8-sig"), "B": "sk-1\r\n".encode("utf-16"), "C": b"\n sk-1 \t\n\n", "D": b"a b\r",
             "E": pem.encode() + b"\n"}
    for name, content in files.items():
        (box.folder / name).write_bytes(content)
    script = f'printf "%s|" "$A" "$B" "$C" "$D" "$E" >{box.folder}/got'
    options = [f"--secret={name}={box.folder / name}" for name in files]
    assert replica.start(*options, command=["sh", "-c", script, "{socket}"]).exit_status() == 0
    assert (box.folder / "got").read_bytes().decode() == f"sk-1|sk-1|sk-1|a b|{pem}|"


def test_a_secret_is_removed_from_the_output_even_if_it_is_split(replica, box):
    (box.folder / "key").write_text("hf_{port}_abc\n")
    script = 'printf "key hf_{po"; sleep 0.1; echo "rt}_abc, $KEY$KEY, ${#KEY} bytes"; printf hf_'
    assert replica.start(f"--secret=KEY={box.folder}/key", command=["sh", "-c", script, "{socket}"]).exit_status() == 0
    assert replica.log.read_text() == "key ***, ******, 13 bytes\nhf_"
    assert replica.status()["log"] == ["key ***, ******, 13 bytes", "hf_"]


def test_the_log_is_rotated_and_five_old_ones_are_kept(replica):
    replica.start("--log-bytes=1000").loaded()
    replica.log.chmod(0o600)
    for number in range(8):
        request(replica.socket, "/print?lines=10")
        request(replica.socket, f"/env?ROUND{number}")
        until(lambda: f"ROUND{number}" in harness.run("cat", *logs(replica), check=False).stdout, "it is logged")
    replica.process.terminate()
    replica.exit_status()
    assert [path.name for path in logs(replica)] == ["chat.1.log", *(f"chat.1.log.{i}" for i in range(1, 6))]
    kept = "".join(path.read_text() for path in reversed(logs(replica)))
    rounds = [int(line[5]) for line in kept.splitlines() if line.startswith("ROUND")]
    assert rounds == list(range(rounds[0], 8)) and 0 < rounds[0] < 5
    assert {path.stat().st_mode & 0o777 for path in logs(replica)} == {0o600}


def test_a_deleted_log_is_created_again(replica):
    replica.start().loaded()
    replica.log.unlink()
    request(replica.socket, "/env?AGAIN")
    until(lambda: replica.log.exists() and "AGAIN" in replica.log.read_text(), "it is logged")


def logs(replica):
    return sorted(replica.log.parent.glob("chat.1.log*"))


def test_a_block_with_a_port_in_use_is_skipped(replica):
    with socket.create_server(("127.0.0.1", replica.port + 3)):
        assert replica.start(tcp=True).loaded()["port"] == replica.port + 10
    assert f"divvy: port {replica.port + 3} is used by " in replica.log.read_text()
    assert f"(PID {os.getpid()}, UID {os.getuid()}); trying the next block" in replica.log.read_text()


def test_no_free_block_is_an_error(replica):
    with socket.create_server(("127.0.0.1", replica.port)), socket.create_server(("127.0.0.1", replica.port + 19)):
        assert replica.start(tcp=True).exit_status() == 1
    assert "no block of 10 ports is free" in replica.status()["error"]


def test_a_process_that_takes_the_port_during_loading_gets_no_requests(replica):
    replica.set("unbound")
    replica.start(tcp=True).wait(lambda s: s["port"], "it has chosen its ports")
    other = subprocess.Popen([replica.program, "--no-gpu", "--port", str(replica.port)], stdout=subprocess.DEVNULL)
    try:
        assert replica.exit_status() == 1
    finally:
        other.kill()
        other.wait()
    status = replica.status()
    assert status["error"] == f"port {replica.port} is used by service_server (PID {other.pid}, UID {os.getuid()})"
    assert not status["loaded"] and not replica.socket.exists()
