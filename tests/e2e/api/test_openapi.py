"""docs/openapi.yaml against what divvyd answers, in both directions.

Every answer must be as its schema says, and may hold nothing that the schema
does not name; every path of the document is asked, and none that it lacks
exists in the routes that the tests know.
"""
import pathlib
import re
import subprocess
import time

import pytest
import yaml

import harness
import services
import vgpu_host

DOCUMENT = yaml.safe_load((harness.SOURCE / "docs/openapi.yaml").read_text())
TYPES = {"object": dict, "array": list, "string": str, "integer": int, "boolean": bool,
         "number": (int, float)}


def resolve(schema):
    while "$ref" in schema:
        node = DOCUMENT
        for key in schema["$ref"].removeprefix("#/").split("/"):
            node = node[key]
        schema = node
    return schema


def faults(value, schema, where):
    """What is wrong with a value, one sentence each. As much of OpenAPI 3.0 as the document uses."""
    schema = resolve(schema)
    if value is None:
        if not schema.get("nullable"):
            yield f"{where} is null"
        return
    for part in schema.get("allOf", ()):
        yield from faults(value, part, where)
    kind = schema.get("type")
    if kind and (not isinstance(value, TYPES[kind]) or (kind == "integer" and value is True)):
        yield f"{where} is {value!r}, no {kind}"
        return
    if "enum" in schema and value not in schema["enum"]:
        yield f"{where} is {value!r}, none of {schema['enum']}"
    if "minimum" in schema and value < schema["minimum"]:
        yield f"{where} is {value}, below {schema['minimum']}"
    if kind == "array":
        for i, item in enumerate(value):
            yield from faults(item, schema["items"], f"{where}[{i}]")
    if kind == "object":
        yield from object_faults(value, schema, where)


def object_faults(value, schema, where):
    known = schema.get("properties", {})
    for name in schema.get("required", ()):
        if name not in value:
            yield f"{where} lacks {name}"
    for name, item in value.items():
        if name in known:
            yield from faults(item, known[name], f"{where}.{name}")
        elif isinstance(schema.get("additionalProperties"), dict):
            yield from faults(item, schema["additionalProperties"], f"{where}.{name}")
        else:
            yield f"{where}.{name} is not in the document"


def expect(api, method, template, body=None, status=200, query="", **fill):
    """Asks, and holds the answer against the document."""
    got, answer = api.ask(method, template.format(**fill) + query, body)
    assert got == status, answer
    responses = DOCUMENT["paths"][template][method.lower()]["responses"]
    response = resolve(responses.get(str(status)) or responses["default"])
    schema = response["content"]["application/json"]["schema"]
    wrong = list(faults(answer, schema, f"{method} {template}"))
    assert not wrong, "\n" + "\n".join(wrong)
    return answer


@pytest.fixture
def api(box, machine):
    """A daemon that has seen its two cards, both in pool queue, and changes their mode at once."""
    box.divvy.configure("mode_hold: 0s\ncards:\n  default: {pool: queue, mode: auto}\n")
    box.divvy.start()
    connection = harness.Api(box.divvy.root / "run/divvy/divvyd.sock")
    harness.until(lambda: len(connection.ask("GET", "/v1/inventory")[1]["cards"]) == 2,
                  "both cards are seen")
    yield connection
    connection.close()


def spec(**more):
    return {"name": "train", "cwd": "/tmp", "argv": ["sleep", "60"], "output": "/dev/null", **more}


def test_the_validator_sees_what_is_wrong():
    schema = DOCUMENT["components"]["schemas"]["Submitted"]
    assert list(faults({"id": 1, "note": None}, schema, "x")) == []
    assert list(faults({"id": "1", "note": None}, schema, "x")) == ["x.id is '1', no integer"]
    assert list(faults({"id": 0, "note": None}, schema, "x")) == ["x.id is 0, below 1"]
    assert list(faults({"id": None, "note": "a"}, schema, "x")) == ["x.id is null"]
    assert list(faults({"id": 1}, schema, "x")) == ["x lacks note"]
    assert list(faults({"id": 1, "note": "", "more": 1}, schema, "x")) == \
        ["x.more is not in the document"]
    pool = DOCUMENT["components"]["schemas"]["Pool"]
    assert list(faults("none", pool, "x")) and not list(faults("off", pool, "x"))


def test_every_code_of_a_reason_is_in_the_document():
    source = (harness.SOURCE / "src/core/job/reasons.def").read_text()
    codes = re.findall(r'^REASON\(\w+, "(\w+)"', source, re.M)
    listed = DOCUMENT["components"]["schemas"]["Clause"]["properties"]["code"]["enum"]
    assert len(codes) > 30 and set(codes) - {"none"} == set(listed)


def test_every_route_of_the_source_is_in_the_document():
    daemon = harness.SOURCE / "src/daemon"
    source = "".join(path.read_text() for path in daemon.glob("*/*.c"))
    tables = dict(re.findall(r"^const struct api_route (\w+)\[\] = \{(.*?)\n\};", source, re.S | re.M))
    assert set(tables) == set(re.findall(r"^ +X\((\w+)\)", (daemon / "route_tables.c").read_text(), re.M))
    table = "".join(tables.values())
    in_source = set(re.findall(r'\{ "([A-Z]+)", "([^"]+)"', table.replace("{name}", "{}")))
    in_document = {(method.upper(), re.sub(r"\{\w+\}", "{}", path))
                   for path, methods in DOCUMENT["paths"].items() for method in methods}
    assert in_source == in_document


def test_answers_are_as_the_document_says(api):
    leased = expect(api, "POST", "/v1/leases", {"part": "gpu0/1g.10gb@0", "reason": "by hand"})
    assert expect(api, "GET", "/v1/leases")["leases"] == [expect(api, "GET", "/v1/leases/{id}",
                                                                 id=leased["id"])]
    assert expect(api, "GET", "/v1/leases/{id}/grant", id=leased["id"])["env"]
    expect(api, "DELETE", "/v1/leases/{id}", id=leased["id"])
    booked = expect(api, "POST", "/v1/bookings", {"count": 2, "profile": "1g.10gb", "length_us": 3600000000, "weekly": True,
                                                  "from_wall_us": int(time.time() + 86400) * 10**6})
    assert expect(api, "GET", "/v1/bookings")["bookings"] == [booked]
    assert expect(api, "GET", "/v1/inventory", query="?overview=true")["bookings"] == [booked]
    assert expect(api, "PATCH", "/v1/bookings/{id}", {"skip": True}, id=booked["id"])["skipped_wall_us"]
    expect(api, "DELETE", "/v1/bookings/{id}", id=booked["id"])
    job = expect(api, "POST", "/v1/jobs",
                 spec(request={"kind": "slices", "profile": "1g.10gb"}), 201)["id"]
    tail = expect(api, "POST", "/v1/jobs",
                  spec(request={"kind": "cards", "count": 2}, limit_us=3600000000), 201)["id"]
    ran = expect(api, "GET", "/v1/jobs/{id}/wait", query="?until=started&timeout_ms=20000", id=job)
    assert ran["state"] == "running" and ran["argv"] == ["sleep", "60"]
    expect(api, "GET", "/v1/jobs/{id}", id=tail)
    expect(api, "PATCH", "/v1/jobs/{id}", {"limit_us": 7200000000, "nice": 3}, id=tail)
    assert expect(api, "POST", "/v1/jobs/{id}/copy", {"name": "far", "dependency": None}, 200, id=tail)["name"] == "far"
    again = expect(api, "POST", "/v1/jobs/{id}/again", {"name": "more"}, 201, id=tail)["id"]
    expect(api, "POST", "/v1/jobs/{id}/cancel", id=again)
    expect(api, "GET", "/v1/jobs/{id}/why", id=tail)
    expect(api, "GET", "/v1/jobs/{id}/path", id=tail)
    assert expect(api, "GET", "/v1/status")["jobs"]["running"] == 1
    assert [share["running"] for share in expect(api, "GET", "/v1/shares")["shares"]] == [1, 1]
    cards = expect(api, "GET", "/v1/inventory")["cards"]
    assert [hold["job"] for card in cards for piece in card["slices"] or []
            if (hold := piece["hold"])] == [job]
    expect(api, "GET", "/v1/inventory", query="?overview=true")
    expect(api, "GET", "/v1/events", query="?topics=jobs")
    expect(api, "GET", "/v1/jobs", query="?order=start")
    assert expect(api, "GET", "/v1/load", query="?gpu=all")["series"]
    assert not expect(api, "POST", "/v1/when", spec(request={"kind": "cards", "count": 2}))["starts_now"]
    assert expect(api, "POST", "/v1/when", spec())["starts_now"]
    expect(api, "PATCH", "/v1/cards/{gpu}", {"pool": "queue"}, gpu=0)
    assert expect(api, "GET", "/v1/maintenance")["phase"] == "none"
    assert expect(api, "POST", "/v1/health", {"action": "out", "gpus": [1]})["cards"][1]["state"] == "sick"
    assert expect(api, "POST", "/v1/health", {"action": "clear", "gpus": [1]})["cards"][1]["state"] == "ok"
    assert expect(api, "POST", "/v1/reload") == {"changed": False}
    assert expect(api, "GET", "/v1/reload") == {"moved_jobs": 0, "shortened_jobs": 0, "blocked_jobs": 0}
    assert expect(api, "GET", "/v1/health")["cards"][1]["events"][0]["kind"] == "by_hand"
    assert expect(api, "GET", "/v1/gpu-events")["events"]
    assert "gpu0" in expect(api, "GET", "/v1/usage/summary")["gpus"]
    assert expect(api, "GET", "/v1/history/unmanaged")["next"] is None
    assert expect(api, "GET", "/v1/layout")["outcome"] is None
    wish = {"text": "cards: [{card: gpu1, slices: [7g.80gb]}]", "agreed": True}
    assert expect(api, "POST", "/v1/layout", wish)["outcome"] == "open"
    harness.until(lambda: api.ask("GET", "/v1/layout")[1]["outcome"] == "done", "it is laid out")
    assert expect(api, "GET", "/v1/layout")["kept"][0]["gpu"] == 1
    gone = expect(api, "POST", "/v1/layout", {"make": "gpu1/1g.10gb", "wait": True})
    assert gone["outcome"] == "refused" and gone["cards"][0]["verdict"] == "impossible"
    expect(api, "POST", "/v1/jobs/{id}/hold", id=tail)
    assert expect(api, "GET", "/v1/jobs/{id}", id=tail)["hold"]
    expect(api, "POST", "/v1/jobs/{id}/release", {}, id=tail)
    expect(api, "POST", "/v1/jobs/{id}/pause", id=tail)
    expect(api, "POST", "/v1/jobs/{id}/resume", {}, id=tail)
    expect(api, "POST", "/v1/jobs/{id}/requeue", None, 409, id=tail)
    array = expect(api, "POST", "/v1/jobs", spec(array="0-9", begin_wall_us=int(9e15)), 201)["id"]
    folded = expect(api, "GET", "/v1/jobs", query=f"?fold=true&after={array - 1}")["jobs"]
    assert [job["array"]["indices"] for job in folded] == ["0-9"]
    expect(api, "POST", "/v1/jobs/{id}/cancel", {"indices": "3"}, id=array)
    sweep = expect(api, "POST", "/v1/jobs", spec(array="0-1", params="n=1,2", hold=True), 201)["id"]
    assert expect(api, "POST", "/v1/jobs/{id}/params", {"params": "n=2,3"}, id=sweep)["dropped"] == "0"
    assert expect(api, "GET", "/v1/jobs/{id}", id=sweep)["array"]["added"] == [{"position": 2, "id": sweep + 2}]
    expect(api, "POST", "/v1/cancel", {"jobs": [{"id": sweep}], "by_filter": True})
    many = expect(api, "POST", "/v1/batch", {"jobs": [spec(hold=True), spec(hold=True, env=["A=2"])],
                                             "env": ["A=1"]})
    assert many["refused"] is None and len(set(many["ids"])) == 2
    expect(api, "POST", "/v1/batch", {"jobs": []}, 400)
    copy = expect(api, "POST", "/v1/batch/again", {"jobs": [{"id": many["ids"][0], "dependency": "singleton"}]})
    assert copy["ids"] == [copy["batch_id"]] != [many["batch_id"]]
    expect(api, "POST", "/v1/batch/again", {"jobs": [{}]}, 400)
    for held in copy["ids"] + many["ids"]:
        expect(api, "POST", "/v1/jobs/{id}/cancel", id=held)
    expect(api, "POST", "/v1/jobs/{id}/cancel", id=array)
    many = expect(api, "POST", "/v1/cancel", {"jobs": [{"id": tail}, {"id": 99999}]})
    assert many["done"] == [tail] and [failed["id"] for failed in many["failed"]] == [99999]
    expect(api, "POST", "/v1/jobs/{id}/cancel", {}, id=job)
    ended = expect(api, "GET", "/v1/jobs/{id}/wait", query="?timeout_ms=20000", id=job)
    assert ended["state"] == "cancelled"
    expect(api, "POST", "/v1/jobs", spec(array="0-9", hold=True), 201)
    for path in "/v1/jobs?brief=true&order=start&fold=true", "/v1/history?brief=true":
        brief = api.ask("GET", path)[1]
        assert brief["jobs"] and not list(faults(brief, DOCUMENT["components"]["schemas"]["BriefJobList"], path))


def test_pages(api):
    jobs = [expect(api, "POST", "/v1/jobs", spec(argv=["true"]), 201)["id"] for _ in range(3)]
    first = expect(api, "GET", "/v1/jobs", query="?state=all&limit=2")
    rest = expect(api, "GET", "/v1/jobs", query=f"?state=all&limit=2&after={first['next']}")
    assert [job["id"] for job in first["jobs"] + rest["jobs"]] == jobs
    assert rest["next"] is None
    assert "argv" not in first["jobs"][0]


@pytest.mark.parametrize("method, template, body, status, code, query", [
    ("GET", "/v1/jobs/{id}", None, 404, "not_found", ""),
    ("GET", "/v1/jobs/{id}/wait", None, 404, "not_found", ""),
    ("GET", "/v1/jobs/{id}/why", None, 404, "not_found", ""),
    ("POST", "/v1/jobs/{id}/cancel", None, 404, "not_found", ""),
    ("POST", "/v1/jobs/{id}/hold", {"index": 3}, 404, "not_found", ""),
    ("POST", "/v1/jobs/{id}/release", None, 404, "not_found", ""),
    ("POST", "/v1/jobs/{id}/requeue", None, 404, "not_found", ""),
    ("POST", "/v1/jobs", spec(array="9-1"), 400, "invalid", ""),
    ("POST", "/v1/jobs", spec(dependency="afterok:4711"), 400, "invalid", ""),
    ("GET", "/v1/jobs", None, 400, "invalid", "?state=dreaming"),
    ("GET", "/v1/jobs", None, 400, "invalid", "?colour=red"),
    ("GET", "/v1/jobs", None, 400, "invalid", "?limit=0"),
    ("POST", "/v1/jobs", {"name": "x"}, 400, "invalid", ""),
    ("POST", "/v1/jobs", spec(gpu=1), 400, "invalid", ""),
    ("POST", "/v1/jobs", spec(name="x" * 10240), 400, "invalid", ""),
    ("POST", "/v1/jobs", spec(request={"kind": "slices", "profile": "1g.5gb"}), 400, "invalid", ""),
    ("POST", "/v1/jobs", spec(script="x" * (1 << 20)), 413, "too_large", ""),
    ("PATCH", "/v1/cards/{gpu}", {"pool": "mine"}, 400, "invalid", ""),
    ("PATCH", "/v1/cards/{gpu}", {"mode": "auto"}, 404, "not_found", ""),
    ("POST", "/v1/layout", {}, 400, "invalid", ""),
    ("POST", "/v1/layout", {"text": "cards: 7"}, 400, "invalid", ""),
    ("POST", "/v1/layout", {"make": "gpu0/1g.10gb", "unmake": "gpu0/1g.10gb@0"}, 400, "invalid", ""),
    ("POST", "/v1/layout", {"unmake": "gpu0/1g.10gb@0"}, 404, "not_found", ""),
    ("POST", "/v1/layout/stop", None, 409, "already", ""),
    ("POST", "/v1/bookings", {"count": 1}, 400, "invalid", ""),
    ("POST", "/v1/bookings", {"count": 1, "length_us": 60000000, "for": {"uid": 1, "user": ""}}, 400, "invalid", ""),
    ("PATCH", "/v1/bookings/{id}", {"add_us": 60000000}, 404, "not_found", ""),
    ("PATCH", "/v1/bookings/{id}", {"add_us": 60000000, "skip": True}, 400, "invalid", ""),
    ("DELETE", "/v1/bookings/{id}", None, 404, "not_found", ""),
    ("POST", "/v1/leases", {}, 400, "invalid", ""),
    ("POST", "/v1/leases", {"part": "gpu0", "request": {"kind": "cards"}}, 400, "invalid", ""),
    ("GET", "/v1/leases/{id}", None, 404, "not_found", ""),
    ("DELETE", "/v1/leases/{id}", None, 404, "not_found", ""),
    ("GET", "/v1/leases/{id}/grant", None, 404, "not_found", ""),
    ("POST", "/v1/health", {"action": "heal", "gpus": [0]}, 400, "invalid", ""),
    ("POST", "/v1/health", {"action": "clear", "gpus": []}, 400, "invalid", ""),
    ("POST", "/v1/health", {"action": "clear", "gpus": [7]}, 404, "not_found", ""),
    ("POST", "/v1/maintenance", {"action": "end"}, 409, "already", ""),
    ("POST", "/v1/maintenance", {"action": "rest"}, 400, "invalid", ""),
    ("POST", "/v1/maintenance", {"action": "begin", "gpus": [7]}, 404, "not_found", ""),
])
@pytest.mark.slow
def test_refusals(api, method, template, body, status, code, query):
    answer = expect(api, method, template, body, status, query, id=4711, gpu=4711)
    assert answer["error"]["code"] == code
    assert answer["error"]["message"]


def service(**more):
    return {"name": "chat", "job": {"cwd": "/tmp", "argv": ["server", "{socket}"]}, **more}


def test_services_are_as_the_document_says(api, box):
    command = services.MockServer(box.folder, "chat").command()
    job = {"cwd": str(box.folder), "argv": command, "env": [f"{name}={value}" for name, value in box.divvy.env.items()],
           "request": {"kind": "slices", "profile": "1g.10gb"}}
    body = service(job=job, ready={"http": "/health", "every_us": 50000}, listen={"port": services.free_port()},
                   at=[{"when": "Sat 09:30", "replicas": 1}], secrets={"KEY": str(box.folder / "key")})
    assert not list(faults({**body, "job": {**job, "name": "chat"}}, {"$ref": "#/components/schemas/ServiceSpec"}, "x"))
    (box.folder / "key").write_text("sesame")
    one = "/v1/services/{name}"
    assert expect(api, "POST", "/v1/services", {**body, "secrets": {}})["version"] == 1
    harness.until(lambda: expect(api, "GET", one, name="chat")["state"] == "ready", "it is ready", every=0.05)
    assert [view["name"] for view in expect(api, "GET", "/v1/services")["services"]] == ["chat"]
    addresses = expect(api, "GET", one + "/addresses", name="chat")
    assert len(addresses["links"]) == 12 and addresses["endpoint"]["port"] == body["listen"]["port"]
    assert services.request(pathlib.Path(addresses["replicas"][0]["socket"])).json()["replica"] == 1
    expect(api, "POST", "/v1/services", body, 409)
    assert expect(api, "POST", "/v1/services", body, query="?replace=true&gap=true")["spec"]["secrets"] == body["secrets"]
    assert expect(api, "POST", one + "/undo", {"gap": True}, name="chat")["spec"]["secrets"] == {}
    assert expect(api, "POST", one + "/restart", {"gap": True}, name="chat")["state"] == "updating"
    assert expect(api, "POST", one + "/scale", {"replicas": 2}, name="chat")["wanted"] == 2
    assert expect(api, "POST", one + "/stop", name="chat")["state"] == "stopped"
    assert expect(api, "DELETE", one, name="chat")["state"] == "removing"
    harness.until(lambda: api.ask("GET", "/v1/services/chat")[0] == 404, "it is gone", every=0.05)


def test_the_driver_is_released_as_the_document_says(api, box):
    harness.until(lambda: box.divvy.ask("POST", "/v1/driver/release")[0] == 200, "divvyd has closed the GPUs")
    expect(api, "POST", "/v1/driver/release", None, 200)
    box.machine.sim("reset", "gpu0")
    expect(api, "DELETE", "/v1/driver/release", None, 200)


def test_benchmarks_are_as_the_document_says(api, box):
    whole = spec(request={"kind": "cards", "count": 1}, attached=True, output=None)
    for method, status in ("POST", 200), ("POST", 409), ("DELETE", 200), ("DELETE", 404):
        expect(api, method, "/v1/cards/{gpu}/loan", None, status, gpu=0)
    assert "by its address" in expect(api, "POST", "/v1/benchmarks", whole, 400)["error"]["message"]
    expect(api, "POST", "/v1/benchmarks", {**whole, "card": "gpu0", "attached": False, "output": "/dev/null"}, 400)
    expect(api, "POST", "/v1/jobs", {**whole, "tenant": True}, 400)
    job = expect(api, "POST", "/v1/benchmarks", {**whole, "card": "gpu0"})["id"]
    assert [(one["id"], one["state"]) for one in expect(api, "GET", "/v1/benchmarks")["benchmarks"]] == [(job, "running")]
    assert expect(api, "GET", "/v1/jobs/{id}", id=job)["benchmark"]
    box.divvy.wait_state(job, "running")
    expect(api, "POST", "/v1/benchmarks/{id}/tenants", whole, id=job)
    expect(api, "POST", "/v1/benchmarks/{id}/tenants", whole, 409, id=job)  # the first has the whole GPU
    expect(api, "POST", "/v1/benchmarks/{id}/tenants", whole, 404, id=job + 1)


def test_bad_requests_about_services_name_their_cause(api):
    job = service()["job"]
    for template, body, query, status, cause in [
        ("", service(replica=2), "", 400, "there is no field 'replica'"),
        ("", service(name="../x"), "", 400, "is not a service name"),
        ("", service(replicas=13), "", 400, "from 0 to 12"),
        ("", service(job={**job, "argv": ["server"]}), "", 400, "{port} or {socket}"),
        ("", service(job={**job, "limit_us": 1}), "", 400, "cannot have a time limit"),
        ("", service(job={**job, "request": {"kind": "slices", "profile": "1g.10gb", "count": 2}}), "", 400, "several tasks"),
        ("", service(ready={"http": "/a\r\nHost: b"}), "", 400, "is not an HTTP path"),
        ("", service(alive={"within_us": 100000}), "", 400, "there is no field 'within_us'"),
        ("", service(secrets={"KEY": "relative"}), "", 400, "absolute path"),
        ("", service(listen={"address": "example.org", "port": 80}), "", 400, "is not an IP address"),
        ("", service(sleep_after_us=1000000), "", 400, "needs the built-in endpoint"),
        ("", service(at=[{"when": "8:00", "replicas": 1}, {"when": "Mon 8:00", "replicas": 2}]), "", 400, "two entries"),
        ("", service(), "?replace=1", 400, "true or false"),
        ("/{name}/scale", {}, "", 400, "'replicas' is missing"),
        ("/{name}/stop", {"gap": True}, "", 400, "there is no field 'gap'"),
        ("/{name}/restart", None, "", 404, "there is no service chat"),
    ]:
        assert cause in expect(api, "POST", "/v1/services" + template, body, status, query, name="chat")["error"]["message"]
    assert api.ask("GET", "/v1/services/")[0] == api.ask("GET", "/v1/services/chat/x")[0] == 404
    assert expect(api, "GET", "/v1/services") == {"services": []}


def test_a_wrong_method_is_told_the_right_one(api):
    status, answer = api.ask("DELETE", "/v1/jobs/1")
    assert (status, answer["error"]["code"]) == (405, "method")
    assert "GET" in answer["error"]["message"]


def test_the_allow_header_lists_every_method_of_a_path(api):
    for path, allow in (("/v1/jobs", {"GET", "POST"}), ("/v1/jobs/1", {"GET", "PATCH"}), ("/v1/status", {"GET"}),
                        ("/v1/layout", {"GET", "POST"}), ("/v1/services", {"GET", "POST"})):
        api.request("PUT", path)
        answer = api.getresponse()
        answer.read()
        assert (answer.status, set(answer.getheader("Allow").split(", "))) == (405, allow), path


@pytest.mark.slow
def test_every_kind_of_holder_is_documented(api, box):
    lease = expect(api, "POST", "/v1/leases", {"part": "gpu0", "reason": "by hand"})["id"]
    probe = subprocess.Popen(["divvy-probe", "--mem", "20G", "--seconds", "600"], stdout=subprocess.DEVNULL,
                             env={**box.divvy.env, "CUDA_VISIBLE_DEVICES": "1"})

    def holds():
        return [card["hold"] for card in expect(api, "GET", "/v1/inventory")["cards"]]

    harness.until(lambda: (holds()[1] or {}).get("pid") == probe.pid, "the process is seen")
    assert holds()[0]["lease"] == lease
    job = expect(api, "POST", "/v1/jobs", spec(request={"kind": "cards", "count": 2}), 201)["id"]
    expect(api, "GET", "/v1/jobs/{id}/why", id=job)
    for path in ("jobs", "leases", "status", "health", "shares", "maintenance", "me"):
        expect(api, "GET", f"/v1/{path}")
    leased, unmanaged = expect(api, "GET", "/v1/inventory", query="?overview=true")["cards"]
    assert leased["hold"]["lease_kind"] == "hand" and unmanaged["hold"]["since_wall_us"]
    assert unmanaged["hold"]["user"] == expect(api, "GET", "/v1/me")["user"]


@pytest.mark.slow
def test_vgpu_answers_are_as_the_document_says(box):
    host = vgpu_host.VgpuHost(box, interface="mdev")
    expect(host.divvy, "POST", "/v1/vgpus/plan", vgpu_host.request("create", "A2-4Q"))
    created = expect(host.divvy, "POST", "/v1/vgpus", vgpu_host.request("create", "A2-4Q"))["vgpus"][0]
    box.machine.sim("vm", "start", "desktop", created["id"])
    assert expect(host.divvy, "GET", "/v1/vgpus")["gpus"][0]["vgpus"][0]["active"]
    assert expect(host.divvy, "POST", "/v1/vgpus", {"action": "remove", "ids": [created["id"]]})["reason"]
    assert expect(host.divvy, "GET", "/v1/inventory")["cards"][0]["vgpu_pool"]
    assert expect(host.divvy, "GET", "/v1/leases")["leases"]
