"""The page of `divvy web` in a browser: signing in, live updates, actions, users' text and failures."""
import re
import signal
import time

import pytest
from selenium.webdriver.common.keys import Keys

import pausing
from gpu_holders import close, hold
from harness import until
from separate_servers import Servers
from services import free_port
from web_process import WebProcess

PROBE = ("--", "divvy-probe", "--quiet", "--mem", "1G", "--seconds", "600")
MARKUP = "<img src=x onerror=window.run=1>"


@pytest.fixture
def web(divvy, page):
    with WebProcess(divvy, "--port", 0) as process:
        page.open(process.link["url"])
        page.wait_text("nav", "Overview")
        yield process


def running(divvy, *words):
    job = divvy.submit(*words)
    divvy.wait_state(job, "running")
    return job


def test_the_link_signs_in_once_and_leaves_no_key(web, page):
    assert page.driver.current_url == f"http://localhost:{web.port}/#/"
    assert page.texts(".answers > div") == ["Free now 2 GPUs on gpu0, gpu1", "Waiting None"]
    loaded = page.js("return performance.getEntriesByType('resource').map(one => one.name)")
    assert len(loaded) > 20 and [name for name in loaded if not name.startswith(f"http://localhost:{web.port}/")] == []
    page.open(web.link["url"])
    page.wait_text(".answers", "Free now")

    page.reset()
    page.open(web.link["url"])
    page.wait_text("h1", "already used")
    page.audit("used-link")
    web.new_link()
    page.driver.get(web.link["url"])  # only the fragment differs, so the page is not loaded again
    page.wait_text(".answers", "Free now")


def test_the_map_follows_jobs_by_itself_and_announces_a_start(divvy, web, page):
    first = running(divvy, "--name", "first", "--gpus", "2", "--time", "1h", *PROBE)
    with page.still():  # the map and the announcements have separate requests, and both must see it wait
        second = divvy.submit("--name", "second", "--gpus", "1", "--time", "1h", *PROBE)
    page.wait_text(".answers", "Your next start")
    page.wait_text(".answers", "Free now Nothing")
    divvy.run("cancel", first)
    page.wait_text("#news", f"#{second} second has started", hurry=False)
    page.wait_text(".cell.free", "whole GPU")
    assert page.errors() == []


def test_a_hidden_tab_asks_nothing(web, page):
    page.js("""
        window.requests = 0;
        const real = fetch;
        window.fetch = (...words) => { window.requests += words[0].includes('events'); return real(...words); };
        Object.defineProperty(document, 'hidden', {value: true, configurable: true});""")
    time.sleep(2.5)  # longer than the polling period
    assert page.js("return requests") == 0
    page.js("delete document.hidden")
    page.refresh()
    until(lambda: page.js("return requests"), "the visible tab asks again")


def test_cancel_asks_first_and_enter_means_no(divvy, web, page):
    job = running(divvy, "--name", "train", "--gpus", "1", *PROBE)
    page.go(f"#/job/{job}")
    for key in Keys.ENTER, Keys.ESCAPE:
        page.click("main button", "Cancel job")
        assert re.match(rf"Cancel #{job} train of .*It has run for .* on gpu\d", page.wait_text("dialog", "lost"))
        page.press(key)
        until(lambda: not page.texts("dialog"), "the dialog closes")
    page.click("main button", "Cancel job")
    page.audit("cancel")
    assert divvy.show(job)["state"] == "running"
    page.click("dialog button", "Yes")
    assert divvy.wait(job)["state"] == "cancelled"
    page.wait_text(".badge", "Cancelled")
    page.wait_text(".reasons", "Cancelled by")
    assert page.texts("main button") == []


def test_a_paused_job_is_called_paused(divvy, web, page):
    job = running(divvy, "--name", "train", "--gpus", "1", "--time", "2h", *PROBE)
    page.go(f"#/job/{job}")
    page.wait_text(".badge", "Running")
    assert re.search(r"(1 h 5\d min|2 h.*) left", page.wait_text("main", "Can run until"))
    divvy.run("pause", job)
    page.wait_text(".badge", "Paused")


@pytest.mark.root
def test_a_job_off_its_gpu_is_on_the_map_and_says_when_it_continues(box, page):
    divvy = pausing.start(box, config=pausing.QOS)
    training = pausing.Job(box, "training").ready()
    urgent = pausing.Job(box, "urgent", "--qos", "urgent").ready()
    with WebProcess(divvy, "--port", 0) as web:
        page.open(web.link["url"])
        page.wait_text(".remark", f"Paused: #{training.id} root training")
        page.go(f"#/job/{training.id}")
        text = page.wait_text("main", "should continue at")
        assert f"aused for #{urgent.id}" in text and "Can run until" not in text
        assert page.errors() == []


def test_actions_apply_to_one_task_or_to_the_whole_array(divvy, web, page):
    first = divvy.submit("--array", "0-2", "--begin", "now+1hour", "--", "true")

    def tasks(key):
        return [divvy.show(f"{first}_{index}")[key] for index in range(3)]
    page.go(f"#/job/{first}_0")
    page.click("main button", "Hold")
    until(lambda: tasks("hold")[0], "the task is held")
    assert tasks("hold")[1:] == [None, None]
    page.click("main button", "Release")
    until(lambda: not tasks("hold")[0], "the task is released")

    page.click(".relatives a")
    page.click("main button", "Cancel all")
    assert not page.element("dialog button", "Yes").is_enabled()
    page.element("dialog input").send_keys(str(first))
    page.click("dialog button", "Yes")
    until(lambda: tasks("state") == ["cancelled"] * 3, "all tasks are cancelled")


@pytest.fixture
def long_grace_period(divvy):
    divvy.configure("mode_hold: 0s\nkill_wait: 10m\n")
    divvy.run("reload")


def test_a_job_that_is_ending_for_a_requeue_can_be_held_and_cancelled(box, divvy, long_grace_period, web, page):
    ready, saved = box.folder / "ready", box.folder / "saved"
    saves = 'trap "" TERM; touch "$0"; until [ -e "$1" ]; do sleep 0.1; done'
    job = running(divvy, "--", "sh", "-c", saves, ready, saved)
    until(ready.exists, "the job ignores SIGTERM")
    divvy.run("requeue", job)
    page.go(f"#/job/{job}")
    page.click("main button", "Hold")
    until(lambda: divvy.show(job)["hold"], "the job is held")
    page.click("main button", "Release")
    until(lambda: not divvy.show(job)["hold"], "the job is released")
    page.click("main button", "Cancel job")
    page.click("dialog button", "Yes")
    until(lambda: not divvy.show(job).get("runs_again"), "its next run is cancelled")
    saved.touch()
    ended = divvy.wait(job)
    assert (ended["state"], ended["attempt"]) == ("cancelled", 1)


def test_a_refused_action_shows_the_cause(divvy, web, page):
    job = divvy.submit("--hold", "--", "true")
    page.go(f"#/job/{job}")
    page.click("main button", "Cancel job")
    divvy.run("cancel", job)
    page.click("dialog button", "Yes")
    assert "already" in page.wait_text("#news", "The request failed")


def test_names_and_output_stay_text_and_the_log_follows(divvy, web, page):
    log = divvy.root.parent / "out.log"
    job = running(divvy, "--name", MARKUP, "--gpus", "1", "--output", log, *PROBE)
    page.wait_text(".cell", MARKUP)
    assert page.texts("main img") == []
    page.go(f"#/job/{job}")
    page.wait_text("main", f"No output yet in {log}")
    with open(log, "a", newline="") as file:
        print(f"\033[31m{MARKUP}\033[0m\n10%\r100%\r\n显存", file=file, flush=True)
        assert page.wait_text(".log", "显存") == f"{MARKUP} 100% 显存"
        print("next", file=file, flush=True)
        assert page.wait_text(".log", "next") == f"{MARKUP} 100% 显存 next"
        print("a long run of lines\n" * 100_000 + "last", file=file, flush=True)
    assert len(page.wait_text(".log", "last")) < 300_000
    page.wait_text("main", f"divvy logs {job}")
    assert page.js("const e = document.querySelector('.log'); return e.scrollHeight - e.scrollTop - e.clientHeight") < 2
    log.write_text("truncated\n")
    assert page.wait_text(".log", "truncated") == "truncated"
    assert page.texts("h1") == [f"#{job} {MARKUP}"]
    assert (page.texts("main img"), page.js("return window.run"), page.errors()) == ([], None, [])


def test_progress_bars_keep_their_last_state(web, page):
    for written, shown in (
        ("\router 1\n\rinner 1\x1b[A\router 2\n\rinner 2\x1b[A", "outer 2\ninner 2"),  # nested tqdm bars
        ("step 1/9\b\b\b2/9\n", "step 2/9\n"),
        ("a long bar\r\x1b[Kdone\r\nnext\r", "done\nnext"),
        ("one\n\x1b[99Atwo\n\b\b", "two\n"),  # the start of the output may be missing
    ):
        assert page.call("job_log.js", "m.visible(a[0])", written) == shown


def test_the_usage_chart_has_unmanaged_hours(divvy, web, page):
    def has_hours():
        return any(line["outside_card_hours"] for line in divvy.ask("GET", "/v1/usage?by=user")[1]["lines"])

    trainer = divvy.machine.program("trainer", "--mem", "30G")
    page.wait_text(".cell.unmanaged", "trainer")
    divvy.ask("GET", "/v1/inventory?fresh=true")  # a second sighting gives it a duration
    close(trainer)
    until(has_hours, "its time is recorded")
    page.go("#/usage?by=user")
    page.wait_text("figcaption", "unmanaged")
    assert page.js("return [...document.querySelectorAll('.bar i')].some(one => one.offsetHeight > 0)")
    page.screenshot("usage-unmanaged")


@pytest.mark.unsanitized
def test_the_blocker_of_mig_is_named_with_a_request_that_starts(divvy, web, page):
    monitor = hold(divvy.machine)
    job = divvy.submit("--slice", "1g.10gb", *PROBE)
    page.wait_text(".remark", f"MIG cannot be changed now: pid {monitor.pid} ")
    page.screenshot("mig-blocked-overview")
    page.go(f"#/job/{job}")
    assert f"pid {monitor.pid} " in page.wait_text("main", "--gpu-mem 10G")
    page.screenshot("mig-blocked-job")


def test_parameters_are_shown_as_text(divvy, web, page):
    job = divvy.submit("--hold", "--param", "tag=<b>x</b>", "--", "echo", "{tag}")
    page.go("#/queue")
    page.wait_text("tbody", "echo tag=<b>x</b>")
    page.go(f"#/job/{job}")
    page.wait_text("h1", "echo tag=<b>x</b>")


def test_the_queue_is_paged_and_searched(divvy, web, page):
    for n in range(130):
        assert divvy.ask("POST", "/v1/jobs", {"name": f"sweep-{n}", "cwd": "/", "argv": ["true"], "hold": True})[0] == 201
    running(divvy, "--name", "started", "--", "sleep", "600")
    page.wait_text(".more", "122 more waiting")
    page.go("#/queue")
    assert len(page.texts("tbody tr")) == 101 and "started" in page.texts("tbody tr")[0]
    page.click(".more", "Next page")
    page.wait_text("tbody", "sweep-129")
    assert len(page.texts("tbody tr")) == 30
    page.go("#/queue?after=200")
    page.wait_text("tbody", "started")
    page.element("input").send_keys("sweep-77", Keys.ENTER)
    until(lambda: page.texts("td.title") == ["#78 sweep-77"], "one job is found")
    page.wait_text(".heading", "1 job")


def test_a_stale_page_says_so_and_recovers(divvy, web, page):
    running(divvy, "--name", "train", "--gpus", "1", *PROBE)
    page.wait_text(".cell", "train")
    divvy.stop(signal.SIGKILL)
    assert re.search(r"state at .*\d\d:\d\d", page.wait_text("#notice", "divvyd is not responding"))
    assert page.js("return getComputedStyle(document.querySelector('main')).filter") == "grayscale(1)"
    assert "train" in page.texts(".map")[0]
    page.audit("stale")
    divvy.start()
    page.refresh()
    until(lambda: page.texts("#notice") == [""], "the notice disappears")


def test_empty_views_and_wrong_addresses_explain_themselves(divvy, web, page):
    divvy.run("pool", "all", "off")
    page.wait_text("main", "divvy pool gpu0 queue")
    page.audit("empty")
    for address, text in {"#/user": "divvy submit", "#/queue": "No running or waiting jobs", "#/services": "no services",
                          "#/usage/2001-01": "No GPU time", "#/job/99": "There is no job 99", "#/job/..": "no job",
                          "#/gpus/9": "no such page", "#/user/%ff": "no such page", "#/x": "no such page"}.items():
        page.go(address)
        page.wait_text("main", text)
    assert page.errors() == []


def test_a_service_has_its_model_and_port(services, web, page):
    port = free_port()
    services.apply(listen=port, model="qwen3:8b")
    page.go("#/services")
    assert f"127.0.0.1:{port}" in page.wait_text("section.device", "qwen3:8b")


@pytest.fixture
def far_zone(page):
    """Moves the browser to a time zone that the server does not have, and returns it as TZ."""
    page.time_zone("Asia/Kathmandu")
    yield "NPT-5:45"
    page.time_zone("")


def test_the_page_has_the_terminals_reasons_and_states_in_the_browsers_zone(divvy, far_zone, web, page):
    def first_line(*words):
        return divvy.run(*words, env={"TZ": far_zone, "COLUMNS": "400"}).stdout.splitlines()[0]

    def without_days(text):
        return re.sub(r"(?:[A-Z][a-z]{2} (?:\d\d \w{3} \d{4} )?|\d{4}-\d\d-\d\d )(?=\d\d:\d\d)", "", text)

    def comparable(text):
        """A limit that would let the job start shrinks between the two readings."""
        return re.sub(r"at most \w+", "at most", without_days(text).lower())

    def compare(job):
        page.go(f"#/job/{job}")
        why = re.sub(r"^#\d+ is (waiting: )?", "", first_line("why", job))
        assert comparable("; ".join(page.texts("main h2 + .reasons li"))) == comparable(why)
        assert page.texts(".badge")[0].lower() == first_line("show", job).split()[-1]
        return why

    divvy.run("book", "--gpus", "1", "--from", "now+3h", "--time", "2h")
    booked = divvy.submit("--cpus", divvy.json("status")["node"]["cpu_milli"] // 1000, "--time", "5h", *PROBE)
    assert "reserved for booking 1" in compare(booked)
    divvy.run("cancel", booked)
    first = running(divvy, "--gpus", "1", "--time", "1h", *PROBE)
    chinese = {divvy.submit("--gpus", "2", "--time", "1h", *PROBE): r"等待 2 块整卡：.*被占用至 .*\d\d:\d\d",
               divvy.submit("--dependency", f"afterok:{first}", *PROBE): f"等待 #{first} 成功完成",
               divvy.submit("--begin", "now+2hours", *PROBE): r"推迟到 .*\d\d:\d\d 启动",
               divvy.submit("--hold", *PROBE): "已暂缓"}
    page.open(f"http://localhost:{web.port}/?lang=en")
    for job in chinese:
        compare(job)
    assert page.texts(".badge") == ["Held"] and " held " in divvy.run("queue").stdout.replace("held until", "")
    page.open(f"http://localhost:{web.port}/?lang=zh")
    for job, pattern in chinese.items():
        page.go(f"#/job/{job}")
        assert re.search(pattern, page.texts(".reasons")[0])
    assert page.errors() == []


def test_compute_instances_and_faulty_slices_keep_their_positions(web, page):
    def part(start, size, **more):
        return {"profile": f"{size}c.4g.40gb", "start": 0, "units": 4, "full": False, "ci_start": start,
                "ci_slices": size, "hold": {"kind": "job"}, **more}
    slices = [part(0, 1), part(2, 2, hold=None), {"profile": "2g.20gb", "start": 4, "units": 2, "health_state": "sick"},
              {"profile": "1g.10gb", "start": 6, "units": 1}]
    gpu = {"health": "ok", "pool": "queue", "board": {"units": 8}, "slices": slices,
           "free": [{"kind": "slice", "profile": "1g.20gb", "start": 6, "units": 2}]}
    cells = page.call("gpu_cells.js", "m.cellsOf(a[0]).map(cell => [cell.state, cell.start * 8, cell.width * 8])", gpu)
    assert cells == [["used", 0, 1], ["closed", 2, 2], ["fault", 4, 2], ["free", 6, 2]]


def test_a_share_has_its_load_and_says_if_it_is_that_of_all_mps_jobs(web, page):
    shares = [{"mem_bytes": 1, "hold": {"kind": "lease"}, "load_percent": 20},
              {"mem_bytes": 1, "hold": {"kind": "job", "load_percent": 70}, "load_percent": 70, "load_joint": True}]
    gpu = {"health": "ok", "pool": "queue", "board": {}, "shared": {"open": True, "room_bytes": 2, "shares": shares}}
    loads = page.call("gpu_cells.js", "m.cellsOf(a[0]).map(cell => [cell.load, !!cell.joint])", gpu)
    assert loads == [[20, False], [70, True]]
    assert page.call("format.js", "a[0].map(load => m.utilization(...load))", loads) == ["20%", "70% (all MPS jobs)"]


def test_charts_leave_gaps_for_unknown_values(web, page):
    chart = "m.lineChart({title: '', values: a[0], max: 100, format: String, time: String, summary: 'none'})"
    line = page.call("charts.js", f"{chart}.querySelector('.line').getAttribute('d')", [100, None, None, 0])
    assert line == "M0,0L12.5,0L25,0M75,100L87.5,100L100,100"
    assert page.call("charts.js", f"{chart}.textContent.trim()", [None, None]) == "none"


def test_the_overview_lists_bookings_and_marks_their_gpus(divvy, web, page):
    divvy.run("book", "--gpus", "1", "--time", "2h", "--weekly", "--name", MARKUP)
    page.wait_text("main", "Bookings")
    page.wait_text("main", "Booked")
    (row,) = [text for text in page.texts("tr") if MARKUP in text]
    assert "gpu0" in row and "weekly" in row and not page.js("return window.run")
    page.audit("bookings")


def test_the_overview_announces_maintenance(divvy, web, page):
    divvy.run("maintenance", "plan", "now+30h", "now+32h", "gpu1")
    page.wait_text("main", "gpu1, until")
    running(divvy, "--gpus", "1", "--time", "5h", "--", "sleep", "600")
    divvy.run("maintenance", "begin", "--no-wait")
    page.wait_text("main", "after the running jobs")
    page.audit("maintenance")


def test_vgpus_appear_with_their_vm_and_license(box, page):
    box.machine.up("a2", "--vgpu", "vfio")
    box.divvy.start().run("pool", "gpu0", "vgpu")
    box.divvy.run("vgpu", "create", "gpu0", "A2-4Q:3")
    box.machine.sim("vm", "start", "build-1", "0000:07:00.4", "license=restricted")
    with WebProcess(box.divvy, "--port", 0) as process:
        page.open(process.link["url"])
        page.wait_text(".map .cell.used", "build-1")
        page.wait_text(".map .cell.used", "unlicensed, slowed down")
        page.wait_text(".map .cell.closed", "no VM")
        page.go("#/gpus")
        page.wait_text("main", "0000:07:00.6")


def test_the_cluster_page_shows_separate_servers(box, page):
    with Servers(box) as lab:
        for name in "gpu01", "gpu02":
            lab.add(name)
            lab.occupy(name, "--name", f"on-{name}")
        (box.folder / "jobs.txt").write_text("--name lines --gpus 1 -- true\n--gpus 1 --array 0-1 -- true\n")
        lab["gpu02"].run("submit", "--batch", box.folder / "jobs.txt")
        with WebProcess(box.divvy, "--port", 0, env=lab.env, before=("--host", "all,down")) as process:
            page.open(process.link["url"])
            page.wait_text("table", "gpu01:1 on-gpu01")
            page.wait_text("table", "gpu02:1 on-gpu02")
            assert page.texts("td.title")[2:] == ["gpu02:2 lines 3 waiting"]
            page.wait_text("#view", "No route to host")
            page.audit("separate-servers")
            assert page.errors() == []
