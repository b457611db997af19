"""divvy-endpoint with --model and --keys: the tests play divvyd, the clients and the replicas."""
import json
import os
import socket

import pytest

import harness
from endpoint_port import ALICE, BOB, UNPRIVILEGED, answer, ask, list_model, port, post, take  # noqa: F401
from endpoint_program import OK, Endpoint, Peer, Replica, get
from harness import until

FORM = (b'--b\r\nContent-Disposition: form-data; name="file"; filename="model"\r\n\r\n%s\r\n'
        b'--b\r\nContent-Disposition: form-data; name="model"\r\n\r\n%s\r\n--b--\r\n')


@pytest.mark.smoke
def test_each_request_reaches_its_model_under_the_name_that_the_server_knows(port):
    keys = port.write_keys("alice sk-alice-0123456\n")
    chat, coder = port.serving("chat", keys), port.serving("coder", keys, served="/m/Coder.gguf")
    late = b'{"messages": [{"model": "chat", "content": "%s"}], "model": "%s"}'
    text, form = b'\\"model\\": \\"chat\\" ' * 50_000, ALICE + "Content-Type: multipart/form-data; boundary=b\r\n"
    chunked = f'POST /a HTTP/1.1\r\nHost: h\r\n{ALICE}Transfer-Encoding: chunked\r\n\r\nc\r\n{{"model":"co\r\n5\r\nder"}}\r\n0\r\n\r\n'
    for first in chat, coder:
        for replica, request, body in [
            (chat, post(b'{"model": "chat"}'), b'{"model": "chat"}'),
            (coder, post(late % (text, b"coder")), late % (text, b"/m/Coder.gguf")),
            (coder, post(FORM % (bytes(40_000), b"coder"), form), FORM % (bytes(40_000), b"/m/Coder.gguf")),
            (coder, chunked.encode(), b'{"model":"/m/Coder.gguf"}'),
            (coder, post(b'{"model": "chat"}', path="/api/pull?model=coder"), b'{"model": "chat"}'),
            (coder, get("/props?a=1&model=coder", ALICE), b""),
        ]:
            client = port.accepted_by(first.endpoint, request)
            peer, head, got = take(replica)
            assert got == body and b"sk-alice-0123456" not in head and b"X-Forwarded-For: 127.0.0.1\r\n" in head
            peer.send(OK)
            assert answer(client) == (200, "ok")
    counts = {'divvy_endpoint_requests_total{service="chat",key="alice",model="chat",status="200"} 2',
              'divvy_endpoint_requests_total{service="coder",key="alice",model="coder",status="200"} 10'}
    until(lambda: counts <= set(answer(chat.endpoint.client(get("/metrics", ALICE)))[1].splitlines()), "they are counted")


def test_a_request_that_manages_models_keeps_the_name_that_it_gives(port):
    ollama = port.serving("qwen3", served="llama3:latest")
    for line, name, arrives in [
        ("POST /api/chat", "qwen3", "llama3:latest"), ("POST /api/show", "qwen3:latest", "llama3:latest"),
        ("POST /api/pull?model=qwen3", "qwen3", "qwen3"), ("POST /api/create", "qwen3", "qwen3"),
        ("POST /api/push", "qwen3", "qwen3"), ("DELETE /api/delete", "qwen3", "qwen3"), ("PUT /a", "qwen3", "qwen3"),
    ]:
        ollama.endpoint.client(ask(name, "").replace(b"POST /v1/completions", line.encode()))
        assert json.loads(take(ollama)[2])["model"] == arrives, line


def test_the_lists_of_models_name_what_can_be_requested(port):
    chat, coder = port.add("chat"), port.add("coder")
    tags = json.loads(answer(chat.client(get("/api/tags")))[1])["models"]
    assert [(tag["name"], tag["model"]) for tag in tags] == [("chat", "chat"), ("coder", "coder")]
    assert answer(chat.client(get("/"))) == answer(chat.client(get("/v1/models")))
    coder = coder.replica()
    for path in "/v1/models", "/api/tags":
        client = chat.client(get(f"{path}?model=coder"))
        assert coder.serve().startswith(f"GET {path}?".encode()) and answer(client) == (200, "ok")


def test_no_server_gets_a_key_of_the_port(port):
    port.add("chat", port.write_keys("alice sk-alice-0123456\n"))
    public = port.serving("public")
    public.endpoint.client(ask("public", ALICE + "api-key: sk-alice-0123456\r\n" + BOB))
    head = take(public)[1]
    assert b"sk-alice" not in head and BOB.encode() in head  # that one may be the server's own


def test_every_error_has_one_format_and_a_browser_may_read_it(port):
    chat, coder = port.add("chat"), port.add("coder")
    port.routes["old"] = {"service": "old", "model": "old", "stopped": True}
    port.routes["secret"] = {"stopped": True, "service": "secret", "model": "secret",
                             "keys": port.write_keys("bob sk-bob-012345678\n")}
    port.publish()
    coder.control(refuse=True)
    for request, status, code, cause in [
        (ask("coder"), 503, "unavailable", "No replica is ready"),
        (post(b"").replace(b"Length: 0", b"Length: 99999999"), 413, None, "64 MiB"),
        (post(b"\x1f\x8b", "Content-Encoding: gzip\r\n"), 400, "model_missing", "compressed"),
        (post(b"{model: chat}"), 400, "model_missing", "malformed"),
        (ask("old"), 404, "model_not_found", "is stopped; `divvy service restart old`"),
        (ask("secret"), 404, "model_not_found", "does not exist"),
    ]:
        client = chat.client(request)
        head, error = client.head(), json.loads(client.rest())["error"]
        assert int(head.split()[1]) == status and b"\r\nAccess-Control-Allow-Origin: *\r\n" in head
        assert cause in error.pop("message")
        assert error == {"type": "server_error" if status == 503 else "invalid_request_error",
                         "param": "model" if status in (400, 404) else None, "code": code}
    preflight = get("/a", "Origin: http://o\r\nAccess-Control-Request-Method: DELETE\r\n").replace(b"GET", b"OPTIONS")
    assert b"Allow-Methods: DELETE\r\n" in chat.client(preflight).head()


def test_a_client_sees_and_wakes_only_what_its_key_admits_to(port):
    chat = port.add("chat", port.write_keys("alice sk-alice-0123456\nbob sk-bob-012345678\n"))
    port.add("private", port.write_keys("alice sk-alice-0123456\n", "other-keys"))

    def models(fields):
        return [model["id"] for model in json.loads(answer(chat.client(get("/v1/models", fields)))[1])["data"]]
    for request in (ask("chat", ""), ask("none", ""), ask("chat", "Authorization: Bearer sk-alice-012345\r\n"), get("/v1/models"),
                    get("/metrics"), get("/invocations"), get("/health?model=chat"), get("/health/../v1/models"),
                    post(b"{}", "", "/health"), get("/a", "Connection: Upgrade\r\nUpgrade: websocket\r\n")):
        status, body = answer(chat.client(request))
        assert (status, json.loads(body)["error"]["code"]) == (401, "invalid_api_key") and "chat" not in body, request
    assert (models(ALICE), models(BOB)) == (["chat", "private"], ["chat"])
    for name in "private", "none":
        for request in ask(name, BOB), get(f"/v1/models/{name}", BOB):
            status, body = answer(chat.client(request))
            assert (status, json.loads(body)["error"]) == (404, {
                "message": f"The model `{name}` does not exist. Models: chat.", "type": "invalid_request_error",
                "param": "model", "code": "model_not_found"})
    assert json.loads(answer(chat.client(get("/v1/models/private", ALICE)))[1])["id"] == "private"
    assert answer(chat.client(post(b"{}")))[0] == 400
    preflight = b"OPTIONS /a HTTP/1.1\r\nHost: h\r\nOrigin: http://o\r\nAccess-Control-Request-Method: POST\r\n"
    assert b"Allow-Headers: x-api-key\r\n" in chat.client(preflight + b"Access-Control-Request-Headers: x-api-key\r\n\r\n").head()

    assert answer(chat.client(get("/health")))[0] == 503
    port.endpoints[1].control(sleeps=True)
    assert answer(chat.client(get("/health")))[0] == 200

    port.add("public")
    until(lambda: answer(chat.client(get("/v1/models")))[0] == 200, "the new model is listed")
    assert models("") == ["public"]
    assert answer(chat.client(ask("private", ""))) == answer(chat.client(ask("none", "")))
    for endpoint in port.endpoints:
        endpoint.control(sleep_request=1)
        assert endpoint.wait(sleep_ack=1)["requests"] == 0


def test_an_endpoint_leaves_without_the_requests_of_the_others(port):
    chat, coder = port.add("chat"), port.serving("coder")
    held = port.accepted_by(chat, ask("coder"))
    peer = take(coder)[0]
    request = ask("coder")
    unfinished = port.accepted_by(chat, request[:30])
    chat.process.terminate()
    chat.pass_time(10)
    unfinished.send(request[30:])
    assert chat.process.wait() == 0
    for server, client in (peer, held), (take(coder)[0], unfinished):
        server.send(OK)
        assert answer(client) == (200, "ok")

    early = coder.endpoint.client(ask("chat"))  # it waits for the next endpoint of its service
    coder.endpoint.catch_up()
    (chat.dir / "endpoint/status").unlink()
    port.start(chat).wait(held=1)
    assert not early.has_input()
    coder.endpoint.link()
    port.define("broken")
    until(lambda: "broken" in answer(port.accepted_by(coder.endpoint, get("/v1/models")))[1], "it is listed")
    late = port.accepted_by(coder.endpoint, ask("broken"))
    coder.endpoint.pass_time(61)
    assert late.error() == (503, "The endpoint of this model is not running; see divvy service.")


@pytest.mark.slow
def test_a_new_endpoint_waits_until_the_previous_one_has_freed_the_port(port, box):
    chat = Endpoint(box.folder)
    port.endpoints.append(chat)
    replica = chat.start(str(port.number)).replica()
    old, client = chat.process, chat.client(get())
    server = replica.accept()[0]
    chat.wait(open=1)
    try:
        new = chat.launch(str(port.number), UNPRIVILEGED, options=["--affinity"]).process
        until(lambda: str(chat.dir) in harness.run(*UNPRIVILEGED, "readlink", f"/proc/{new.pid}/cwd", check=False).stdout
              or new.poll() is not None, "the new one has started")
        chat.catch_up()
    finally:
        old.terminate()
    chat.wait(open=0, listening=True)
    server.send(OK)
    assert answer(client) == (200, "ok") and old.wait() == 0
    chat.catch_up()


def test_a_sibling_checks_the_key_again_and_forgets_a_socket_that_the_sender_still_has(port):
    """The test is the sender, in the format that every release must read."""
    port.under, keys = UNPRIVILEGED, port.write_keys("alice sk-alice-0123456\n")
    os.chown(keys, os.getuid() or 65534, -1)
    replica = port.serving("chat", keys)
    chat = replica.endpoint
    listener = chat.own(socket.create_server(("127.0.0.1", 0)))
    sender = chat.own(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
    sender.connect(str(chat.dir / "endpoint/siblings.sock"))
    for key, status in (b"wrong", b"401"), (b"sk-alice-0123456", b"200"):
        client = Peer(chat.own(socket.create_connection(listener.getsockname())))
        message = b"RGET\0/a\0HTTP/1.1\0x-api-key\0" + key + b"\0\0"
        copy = chat.own(listener.accept()[0]).fileno()
        socket.send_fds(sender, [message], [copy])
        if status == b"200":
            replica.serve()
        assert client.head().split()[1] == status
        chat.catch_up()
        polled = harness.run(*UNPRIVILEGED, "grep", "-rs", "^tfd:", f"/proc/{chat.process.pid}/fdinfo", check=False).stdout
        assert polled and f"ino:{os.fstat(copy).st_ino:x} " not in polled  # its next event would be for freed memory


def test_each_replica_has_its_own_name_even_behind_the_key_of_the_server(port):
    old = port.serving("chat", served="old")
    chat, new = old.endpoint, Replica(old.endpoint, 2)
    chat.link(old, new)
    list_model(new, "", status=401)
    chat.catch_up()
    for _ in range(2):
        chat.client(ask("chat"))
    assert ALICE.encode() in take(old)[1]
    waiting = new.accept_any()
    assert ALICE.encode() in list_model(new, "new")
    assert waiting.until(b"}").endswith(b'"model": "new"}')


def test_the_limit_on_a_body(port):
    chat = port.add("chat")
    head = "POST /a HTTP/1.1\r\nHost: h\r\nExpect: 100-continue\r\nContent-Length: %d\r\n\r\n"
    assert chat.client((head % ((64 << 20) + 1)).encode()).error() == (
        413, "The body is larger than 64 MiB, the limit for routing by model.")
    assert chat.client((head % (64 << 20)).encode()).head() == b"HTTP/1.1 100 Continue\r\n\r\n"


def test_the_key_file_applies_as_it_is_now(port, box):
    keys = port.write_keys("\ufeff# name key\r\nalice: sk-alice-0123456 \r\n".encode("utf-16-le"))
    chat = Endpoint(box.folder)
    port.endpoints.append(chat)
    replica = chat.start(options=["--keys", keys]).replica()

    def status(fields, served=False):
        client = chat.client(get("/a", fields))
        if served:
            assert b"sk-" not in replica.serve()
        return answer(client)[0]
    assert (status(ALICE, served=True), status(BOB)) == (200, 401)
    os.rename(port.write_keys("a line with a mistake\nbob sk-bob-012345678\n", "new-keys"), keys)
    assert (status(ALICE), status(BOB, served=True)) == (401, 200)

    def begin_to_write(text):
        port.write_keys(text)
        os.utime(keys, (2**31 - 1,) * 2)  # it is recent, however slow this test is
    begin_to_write("")
    assert status(BOB) == 503
    begin_to_write("alice sk-half-written-")
    assert status("x-api-key: sk-half-written-\r\n") == 503
    port.write_keys("alice sk-alice-0123456")
    assert status(BOB) == 401
    chat.pass_time(2)
    assert status(ALICE, served=True) == 200
    os.unlink(keys)
    assert (status(ALICE), status(""), answer(chat.client(get("/health")))[0]) == (503, 401, 503)
    assert "line 1 must have two words" in chat.log.read_text() and "sk-" not in chat.log.read_text()

    port.write_keys("alice sk-alice-0123456\n")
    chat.link()
    chat.catch_up()
    assert 'key="alice",model="",status="200"} 2\n' in answer(chat.client(get("/metrics", ALICE)))[1]
