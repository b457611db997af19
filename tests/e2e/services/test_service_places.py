"""A service keeps its place beside waiting jobs, and its owner's models exchange that place."""
import pytest

from clocks import Clock
from harness import on_terminal, until
from services import GUIDE_QOS, Events, Services, free_port, request

BATCH = ("--", "divvy-probe", "--seconds", "600")
KINDS = {"whole": ("rtx4090", "whole", {"gpus": 1}, ("--gpus", "1")),
         "slice": ("a100-80gb", "slices", {"slice": "7g.80gb"}, ("--slice", "1g.10gb")),
         "share": ("rtx4090", "shared", {"gpu_mem": "20G"}, ("--gpu-mem", "10G"))}
slow = pytest.mark.slow
with_and_without_qos = pytest.mark.parametrize("qos", ["normal", "serving"])


def start_divvy(box, machine="rtx4090:1", mode="whole", site=""):
    """The driver's timeout is long, so that moving the clock during a call does not disable a GPU."""
    box.machine.up(machine)
    configure(box, mode, site)
    return Services(box.divvy.start())


def configure(box, mode="whole", site=""):
    box.divvy.configure("driver_timeout: 1d\n"
                        f"gpus: {{default: {{pool: queue, mode: {mode}}}}}\n{GUIDE_QOS}{site}")


def train(divvy, *options):
    return divvy.submit(*(options or ("--gpus", "1")), "--time", "20h", *BATCH)


def has_never_run(divvy, job):
    shown = divvy.show(job)
    return shown["state"] == "pending" and not shown["attempt"]


def break_replica(service):
    """Returns once it waits in back-off. It fails until "crash" is cleared."""
    service.set("crash")
    return service.wait(lambda view: next((r for r in view["replicas"] if r["state"] == "backoff"), None), "it backs off")


def model(services, name, port, **keys):
    return services.apply(name, **{"gpus": 1, "listen": port, "model": name, "sleep_after": "1h", **keys})


def ask(port, name):
    return request(port, "/", b'{"model": "%s"}' % name.encode())


@pytest.mark.parametrize("kind, qos", [("whole", "normal"), pytest.param("whole", "serving", marks=slow),
                                       pytest.param("slice", "normal", marks=slow), pytest.param("share", "normal", marks=slow)])
def test_a_place_outlasts_back_off_and_a_restart_of_divvyd(box, kind, qos):
    gpu, mode, keys, options = KINDS[kind]
    chat = start_divvy(box, f"{gpu}:1", mode).apply(qos=qos, **keys)
    chat.wait_ready(1)
    job = train(box.divvy, *options)
    assert "its GPU is reserved for it until" in break_replica(chat)["reason"]
    show = [box.divvy.client, "service", "show", "chat"]
    until(lambda: "its GPU is reserved for it until" in " ".join(on_terminal(show, box.divvy.env, columns=400).split()),
          "a terminal gets the manual's words")
    assert f"job {job} of {box.divvy.show(job)['user']}: reserved" not in box.divvy.said()
    box.divvy.kill()
    box.divvy.start()
    until(lambda: "reserved for service chat" in box.divvy.run("why", job).stdout, "divvy why names the service")
    chat.clear("crash")
    chat.run("restart")
    chat.wait_ready(1)
    assert has_never_run(box.divvy, job)


@slow
@with_and_without_qos
@pytest.mark.parametrize("size", ["20G", "4G"])
def test_a_broken_update_is_undone_in_the_same_place(box, qos, size):
    chat = start_divvy(box, mode="shared").apply(gpu_mem="20G", qos=qos)
    chat.wait_ready(1)
    job = train(box.divvy, "--gpu-mem", "10G")
    chat.set("crash")
    box.divvy.run("service", "apply", "--gap", chat.write(gpu_mem=size, qos=qos, env={"TYPO": "1"}))

    def new_version_fails(view):  # If the old one crashes after the update has begun, it is also tried again.
        return {r["state"] for r in view["replicas"]} == {"backoff"} and 2 in [r["version"] for r in view["replicas"]]

    chat.wait(new_version_fails, "the new version fails")
    chat.clear("crash")
    chat.run("undo", "--gap")
    chat.wait_ready(1)
    assert has_never_run(box.divvy, job)


@slow
def test_a_place_lapses_and_is_charged_until_then(box):
    clock = Clock(box)
    chat = start_divvy(box).apply(gpus=1)
    chat.wait_ready(1)
    job = train(box.divvy)
    break_replica(chat)
    clock.move(25 * 60)
    until(lambda: used_gpu_minutes(box.divvy) > 20, "the owner is charged")
    assert has_never_run(box.divvy, job)
    clock.move(5 * 60)
    box.divvy.wait_state(job, "running")


def used_gpu_minutes(divvy):
    return max(share["used_card_us"] for share in divvy.ask("GET", "/v1/shares")[1]["shares"]) / 60e6


@slow
def test_a_stop_frees_the_place_at_once(box):
    chat = start_divvy(box).apply(gpus=1)
    chat.wait_ready(1)
    job = train(box.divvy)
    break_replica(chat)
    chat.run("stop")
    box.divvy.wait_state(job, "running")


@slow
@pytest.mark.parametrize("close, reopen", [("maintenance begin gpu0", "maintenance end"), ("pool gpu0 off", "pool gpu0 queue")])
def test_a_place_yields_to_the_operator_and_is_there_afterwards(box, close, reopen):
    chat = start_divvy(box).apply(gpus=1)
    chat.wait_ready(1)
    job = train(box.divvy)
    break_replica(chat)
    box.divvy.run(*close.split())
    chat.wait(lambda view: "reserved for it" not in (view["replicas"][0]["reason"] or ""), "no place is kept")
    box.divvy.run(*reopen.split())
    chat.clear("crash")
    chat.run("restart")
    chat.wait_ready(1)
    assert has_never_run(box.divvy, job)


@slow
@with_and_without_qos
def test_models_swap_beside_a_running_and_a_waiting_job(box, qos):
    services, port = start_divvy(box, "rtx4090:2"), free_port()
    running = train(box.divvy)
    box.divvy.wait_state(running, "running")
    chat = model(services, "chat", port, qos=qos)
    first = chat.wait_ready(1)[0]["job"]
    waiting = train(box.divvy)
    model(services, "coder", port, qos=qos).wait_ready(1)
    assert [ask(port, name).json()["service"] for name in ("chat", "coder")] == ["chat", "coder"]
    assert box.divvy.show(running)["attempt"] == 1 and has_never_run(box.divvy, waiting)
    assert "cancelled by its service to make room for service coder" in chat.log()
    assert box.divvy.show(first)["state"] == "cancelled"


# The options of the running jobs, and of a job that waits.
CROWDS = {"memory": ([("--gpu-mem", "9G")], ("--gpu-mem", "8G")),
          "shares": ([("--gpu-mem", "2G")] * 3, ("--gpu-mem", "2G")),
          "cpus": ([("--gpu-mem", "2G", "--cpus", "6")], ("--gpu-mem", "2G", "--cpus", "6")),
          "whole GPU": ([("--gpu-mem", "2G")], ("--gpus", "1"))}


@slow
@pytest.mark.parametrize("crowd", CROWDS)
def test_models_swap_on_a_crowded_shared_gpu(box, crowd):
    requests, later = CROWDS[crowd]
    services, port = start_divvy(box, mode="shared", site="node: {cpus: 16}\n"), free_port()
    keys = {"gpu_mem": "13G", "cpus": 9, "listen": port, "sleep_after": "1h"}
    services.apply("chat", model="chat", **keys).wait_ready(1)
    running = [box.divvy.submit(*options, "--time", "2h", *BATCH) for options in requests]
    for job in running:
        box.divvy.wait_state(job, "running")
    waiting = train(box.divvy, *later)
    services.apply("coder", model="coder", **keys).wait_ready(1)
    assert [ask(port, name).json()["service"] for name in ("chat", "coder")] == ["chat", "coder"]
    assert [box.divvy.show(job)["state"] for job in running] == ["running"] * len(running)
    assert has_never_run(box.divvy, waiting)


@slow
def test_a_model_that_never_loads_gives_the_place_back(box):
    services, port = start_divvy(box), free_port()
    events = Events(box.divvy)
    model(services, "chat", port).wait_ready(1)
    job = train(box.divvy)
    services.new("coder").set("crash")
    model(services, "coder", port)
    events.wait(service="coder", change="backoff")
    assert ask(port, "chat").status == 200 and has_never_run(box.divvy, job)


@slow
def test_start_and_show_name_the_limit_that_makes_models_take_turns(box):
    services, port = start_divvy(box, "rtx4090:2"), free_port()
    chat, coder = model(services, "chat", port), services.new("coder")
    chat.wait_ready(1)
    said = box.divvy.run("service", "apply", coder.write(gpus=1, listen=port, model="coder", sleep_after="1h")).stderr
    assert "takes turns with chat" in said and "services.gpus" in said and "waking can wait" in said
    coder.wait_ready(1)
    for service in chat, coder:
        assert "services.gpus" in service.run("show").stdout


@slow
def test_a_model_beyond_the_limit_leaves_only_for_a_job_that_then_starts(box):
    services, port = start_divvy(box, "rtx4090:2", site="services: {gpus: 2}\n"), free_port()
    models = [model(services, name, port) for name in ("chat", "coder")]
    before = [service.wait_ready(1)[0]["job"] for service in models]
    box.divvy.stop()
    configure(box)
    box.divvy.start()
    wide = train(box.divvy, "--gpus", "2")
    assert [ask(port, service.name).json()["job"] for service in models] == before
    box.divvy.wait_state(train(box.divvy), "running")
    assert [ask(port, service.name).status for service in models] == [200, 200]
    assert has_never_run(box.divvy, wide)


@slow
def test_a_waking_replica_waits_only_for_the_reserved_job(box):
    port = free_port()
    chat = start_divvy(box).apply(gpus=1, listen=port, sleep_after="0.1s")
    chat.wait(lambda view: view["state"] == "sleeping" and not view["replicas"], "it sleeps")
    running, reserved, *others = (train(box.divvy) for _ in range(4))
    box.divvy.wait_state(running, "running")
    chat.apply(gpus=1, listen=port, sleep_after="1h")
    assert request(port).status == 503
    chat.wait_replica(1, "waiting")
    for job in running, reserved:
        box.divvy.wait_state(job, "running")
        box.divvy.run("cancel", job)
    chat.wait_ready(1)
    assert all(has_never_run(box.divvy, job) for job in others)


@slow
def test_a_personal_queue_gives_models_all_gpus_and_stops_none_for_a_job(box):
    box.machine.up("rtx4090:2")
    box.divvy.run("start", "--root", box.divvy.root)
    services, port = Services(box.divvy), free_port()
    large = services.apply("large", gpus=2)
    large.wait_ready(1)
    large.run("stop", "--wait", "1m")
    models = [model(services, name, port) for name in ("chat", "coder")]
    before = [service.wait_ready(1)[0]["job"] for service in models]
    assert "running services" in box.divvy.run("why", train(box.divvy, "--gpus", "2")).stdout
    assert [ask(port, service.name).json()["job"] for service in models] == before


ONE_GPU_EACH = "user_limits: {gpus: 1}\n"


@slow
def test_the_owners_urgent_job_does_not_use_up_their_limit_during_an_update(box):
    chat = start_divvy(box, "rtx4090:2", site=ONE_GPU_EACH).apply(gpus=1)
    chat.wait_ready(1)
    job = train(box.divvy, "--gpus", "1", "--qos", "serving")
    chat.run("restart", "--gap")
    chat.wait_ready(1)
    assert has_never_run(box.divvy, job)


@slow
def test_the_owners_job_does_not_use_up_their_limit_while_models_swap_or_back_off(box):
    services, port = start_divvy(box, "rtx4090:2", site=ONE_GPU_EACH), free_port()
    model(services, "chat", port).wait_ready(1)
    job = train(box.divvy, "--gpus", "1", "--qos", "serving")
    coder = model(services, "coder", port)
    coder.wait_ready(1)
    break_replica(coder)
    assert ask(port, "chat").status == 200 and has_never_run(box.divvy, job)


@slow
def test_a_job_for_all_gpus_waits_for_the_place_and_keeps_no_gpu_idle(box):
    chat = start_divvy(box, "rtx4090:2").apply(gpus=1)
    chat.wait_ready(1)
    wide = train(box.divvy, "--gpus", "2")
    break_replica(chat)
    box.divvy.wait_state(train(box.divvy), "running")
    until(lambda: "reserved for service chat" in box.divvy.run("why", wide).stdout, "divvy why names the service")


@slow
def test_a_model_beyond_the_limit_keeps_no_place(box):
    services, port = start_divvy(box, "rtx4090:2", site="services: {gpus: 2}\n"), free_port()
    for name in "chat", "coder":
        last = model(services, name, port)
        last.wait_ready(1)
    box.divvy.stop()
    configure(box, site="services: {gpus: 1}\n")
    box.divvy.start()
    job = train(box.divvy)
    last.set("crash")
    box.divvy.wait_state(job, "running")
    assert ask(port, "chat").status == 200


@slow
def test_an_update_completes_while_a_further_replica_waits_behind_a_job(box):
    chat = start_divvy(box, "a100-80gb:1", "slices").apply(slice="2g.20gb", replicas=2)
    chat.wait_ready(2)
    box.divvy.wait_state(train(box.divvy, "--slice", "2g.20gb"), "running")
    job = train(box.divvy, "--slice", "2g.20gb")
    chat.run("scale", 3)
    chat.set("crash", replica=1)
    chat.wait_replica(1, "backoff")
    chat.clear("crash", replica=1)
    chat.run("restart")
    chat.wait(lambda view: [r["version"] for r in view["replicas"] if r["state"] == "ready"] == [2, 2], "both are replaced")
    assert has_never_run(box.divvy, job)


@slow
def test_replicas_that_all_fail_can_be_given_more_memory_than_one_place_has(box):
    chat = start_divvy(box, mode="shared").apply(gpu_mem="7G", replicas=3)
    chat.wait_ready(3)
    job = train(box.divvy, "--gpu-mem", "7G")
    chat.set("crash")
    chat.wait(lambda view: {r["state"] for r in view["replicas"]} == {"backoff"}, "all back off")
    chat.clear("crash")
    chat.apply(gpu_mem="10G", replicas=2).wait_ready(2)
    assert has_never_run(box.divvy, job)
