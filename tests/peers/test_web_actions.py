"""The page's controls do what they show, and its output, notices and layout hold up. The tests share one server."""

import signal

import pytest
from selenium.webdriver.common.keys import Keys

import harness
from browser import PHONE, TABLET, WALL
from harness import until
from services import Services
from web_process import WebProcess

SLEEP = ("--", "sleep", "600")
LATER = ("--begin", "now+1hour", *SLEEP)
LOG = "document.querySelector('.log')"
GPUS = 16


@pytest.fixture(scope="module")
def server():
    with harness.Box() as box:
        box.machine.up(f"a100-80gb:{GPUS}")
        box.divvy.configure('board: {listen: "127.0.0.1:0", names: users}\n')
        box.divvy.start().run("pool", "all", "queue")
        with WebProcess(box.divvy, "--port", 0) as box.web:
            yield box


@pytest.fixture
def divvy(server, page):
    """With the page open."""
    server.web.new_link()
    page.open(server.web.link["url"])
    page.wait_text("nav", "Overview")
    yield server.divvy
    assert page.errors() == []
    server.divvy.run("cancel", "--mine")


class Pointer:
    """It rests on a control, and clicks whatever is there later."""

    def __init__(self, page, selector, text):
        page.wait_text(selector, text)
        box = page.js("return arguments[0].getBoundingClientRect().toJSON()", page.element(selector, text))
        self.page, self.place = page, (box["x"] + box["width"] / 2, box["y"] + box["height"] / 2)

    def text(self):
        return self.page.js("return document.elementFromPoint(...arguments).innerText", *self.place)

    def click(self, count=1):
        """With 2, it is the second half of a double click, however long the page took to change."""
        self.page.js(
            """const [x, y, detail] = arguments;
            document.elementFromPoint(x, y).dispatchEvent(
                new MouseEvent('click', {bubbles: true, cancelable: true, detail}))""",
            *self.place,
            count,
        )


def record_actions(page):
    """Returns a function that lists the actions that the page has sent."""
    page.js("""
        window.sent = [];
        const real = fetch;
        window.fetch = (path, options) => {
            if (options?.method === 'POST') sent.push(path.split('/').pop());
            return real(path, options);
        };""")
    return lambda: page.js("return sent")


def freeze(page):
    """The page keeps showing what it shows now, as between two refreshes."""
    page.js("""
        const real = fetch;
        const hang = () => new Promise(() => { window.frozen = true; });
        window.fetch = (path, options) => path.includes('events') ? hang() : real(path, options);""")
    page.refresh()
    until(lambda: page.js("return window.frozen"), "the last refresh has ended")


def start(divvy, job):
    divvy.run("change", job, "--begin", "now")
    divvy.wait_state(job, "running")


def focus(page):
    return page.js("return document.activeElement.name || document.activeElement.innerText")


@pytest.mark.parametrize("size", [TABLET, PHONE], ids=["tablet", "phone"])
def test_clicking_hold_again_never_releases(divvy, page, size):
    job = divvy.submit(*LATER)
    page.emulate(size)
    page.go(f"#/job/{job}")
    sent = record_actions(page)
    pointer = Pointer(page, "main button", "Hold")
    with page.still():  # WebDriver's own double click becomes two single ones on a slow machine
        page.click("main button", "Hold")
        pointer.click(2)
    page.wait_text("main button:not([aria-disabled])", "Release")
    assert pointer.text() == focus(page) == "Hold"
    pointer.click()
    page.press(Keys.ENTER)
    assert sent() == ["hold"] and divvy.show(job)["hold"] == "user"
    page.press(Keys.TAB)
    page.press(Keys.ENTER)
    page.wait_text("main button:not([aria-disabled])", "Hold")
    assert focus(page) == "Release" and not divvy.show(job)["hold"]


def test_the_second_half_of_a_double_click_confirms_nothing(divvy, page):
    page.go(f"#/job/{divvy.submit(*LATER)}")
    sent = record_actions(page)
    page.click("main button", "Cancel job")
    yes = Pointer(page, "dialog button", "Yes")
    yes.click(2)
    assert sent() == []
    yes.click()
    assert sent() == ["cancel"]


def test_the_previous_month_stays_under_the_pointer(divvy, page):
    page.go("#/usage")
    pointer = Pointer(page, "main a", "‹")
    months = [page.texts("h1")]
    for count in 1, 2, 1:
        pointer.click(count)
        months.append(until(lambda: page.texts("h1") != months[-1] and page.texts("h1"), "another month is shown"))
        assert "‹" in pointer.text() and months.count(months[-1]) == 1


def test_a_question_about_a_waiting_job_is_withdrawn_when_it_starts(divvy, page):
    job = divvy.submit(*LATER)
    page.go(f"#/job/{job}")
    page.click("main button", "Cancel job")
    page.wait_text("dialog", "position in the queue")
    start(divvy, job)
    page.wait_text("dialog", "It has started meanwhile")
    assert not page.element("dialog button", "Yes").is_enabled()
    page.screenshot("cancel-started")
    page.click("dialog button", "No")
    page.click("main button", "Cancel job")
    page.wait_text("dialog", "will be lost")
    page.click("dialog button", "Yes")
    assert divvy.wait(job)["state"] == "cancelled"


def test_a_job_that_started_since_the_last_refresh_is_left_alone(divvy, page):
    job = divvy.submit(*LATER)
    page.go(f"#/job/{job}")
    freeze(page)
    start(divvy, job)
    page.click("main button", "Hold")
    page.wait_text("#news", f"Nothing was held: #{job} is no longer waiting")
    page.click("main button", "Cancel job")
    page.wait_text("dialog", "position in the queue")
    page.click("dialog button", "Yes")
    page.wait_text("#news", f"job {job} has started, so it was not cancelled")
    assert (divvy.show(job)["state"], divvy.show(job)["hold"]) == ("running", None)


def test_cancelling_waiting_tasks_spares_one_that_has_started(divvy):
    array = divvy.submit("--array", "0-2%1", *SLEEP)
    divvy.wait_state(f"{array}_0", "running")
    status, body = divvy.ask("POST", f"/v1/jobs/{array}/cancel", {"indices": "0-2", "waiting_only": True})
    assert status == 200 and body["note"].startswith("cancelled 2 of 3 tasks")
    assert [divvy.show(f"{array}_{index}")["state"] for index in range(3)] == ["running", "cancelled", "cancelled"]


def test_the_focus_stays_in_the_search_field(divvy, page):
    divvy.submit("--name", "other", *LATER)
    page.go("#/queue")
    page.wait_text("main", "other")
    page.element("input").send_keys("nothing-of-that-name", Keys.ENTER)
    until(lambda: not page.texts("tbody tr"), "the search has ended")
    assert page.js("return document.activeElement.value") == "nothing-of-that-name"


def test_escape_sequences_leave_what_a_terminal_shows(divvy, page):
    for written, shown in (
        ("\x1b[31mred\x1b(B\x1b[m\ttext\x1b7\x1b=\x1b[?25l", "red\ttext"),  # tput sgr0
        ("10%\x1b[2K\x1b[1G20%\x1b[2K\x1b[G30%", "30%"),
        ("10%\x1b[1000D20%", "20%"),
        ("a 1\nb 1\r\x1b[2K\x1b[1A\x1b[2Kdone", "done\n"),  # rich
        ("a 1\nb 1\nc 1\x1b[2F\x1b[Jdone", "done"),
        ("\x1b[01;31m\x1b[Kfound\x1b[m\x1b[K here", "found here"),  # grep
        ("\x1b]8;;file:///a\x1b\\name\x1b]8;;\x1b\\ \x1b]0;title\x07end", "name end"),
        ("cut\x1b[38;5", "cut"),
    ):
        assert page.call("job_log.js", "m.visible(a[0])", written) == shown


def test_the_output_stands_still_while_the_reader_has_scrolled_up(server, divvy, page):
    log = server.folder / "long.log"
    job = divvy.submit("--output", log, *SLEEP)
    divvy.wait_state(job, "running")
    page.go(f"#/job/{job}")
    with open(log, "a") as file:
        print(*(f"early {n}" for n in range(500)), sep="\n", file=file, flush=True)
        page.wait_text(".log", "early 499")
        page.js(f"{LOG}.scrollTop = 300")
        print("late\n" * 100_000 + "last", file=file, flush=True)
    page.wait_text("main", f"divvy logs {job}")
    assert page.js(f"return {LOG}.scrollTop") == 300 and page.texts(".log")[0].startswith("early 0 ")
    page.js(f"{LOG}.scrollTop = {LOG}.scrollHeight")
    page.wait_text(".log", "last")


def test_selected_output_stays_selected_above_a_progress_bar(server, divvy, page):
    log = server.folder / "bar.log"
    job = divvy.submit("--output", log, *SLEEP)
    divvy.wait_state(job, "running")
    page.go(f"#/job/{job}")
    with open(log, "a") as file:
        print("seed 42\n10%", end="", file=file, flush=True)
        page.wait_text(".log", "10%")
        page.js(f"const text = {LOG}.firstChild; getSelection().setBaseAndExtent(text, 0, text, 7)")
        print("\r20%", end="", file=file, flush=True)
    page.wait_text(".log", "20%")
    assert page.js("return String(getSelection())") == "seed 42"


def test_a_failed_job_opens_on_the_file_that_has_output(server, divvy, page):
    def failed(script):
        job = divvy.submit("-o", server.folder / "o-%j.out", "-e", server.folder / "e-%j.err", "--", "sh", "-c", script)
        divvy.wait(job)
        page.go(f"#/job/{job}")
        return job

    failed("echo progress; echo broken >&2; exit 1")
    page.wait_text(".log", "broken")
    job = failed("echo broken; exit 1")
    page.wait_text(".log", "broken")
    page.click(".tabs a", "stderr")
    page.wait_text(".empty", f"{server.folder}/e-{job}.err")


def test_a_new_link_keeps_the_language(server, divvy, page):
    page.click("a.language", "中文")
    page.wait_text("nav", "总览")
    server.web.new_link()
    page.open(server.web.link["url"])
    page.wait_text("nav", "总览")
    page.click("a.language", "English")
    page.wait_text("nav", "Overview")


def test_a_visit_without_a_link_is_not_told_of_an_expired_one(server, page):
    page.open(f"http://localhost:{server.web.port}/")
    assert page.texts("h1") == ["This page opens with a link from divvy web"]


def test_no_view_is_wider_than_a_phone_or_a_tablet(divvy, page):
    divvy.wait(divvy.submit("--gpus", "1", "--", "divvy-probe"))
    name = "finetune_llama3_70b_instruct_on_the_second_corpus"
    running = divvy.submit("--name", name, "--gpus", GPUS - 1, "--time", "3d", "--", "divvy-probe", "-q", "-s", "600")
    divvy.wait_state(running, "running")
    waiting = [divvy.submit("--name", name, "--gpus", GPUS, "--time", "3d", *SLEEP) for _ in range(2)]
    for view in "usage", "user", "queue", f"job/{waiting[1]}", "gpus/0":
        page.go(f"#/{view}")
        for size in TABLET, PHONE:
            page.emulate(size)
            page.screenshot(f"narrow-{view.split('/')[0]}-{size[0]}")
            assert page.js("return document.documentElement.scrollWidth") <= size[0], view
    assert page.wait_text(".scale", "%") == "0–100%" and page.element(".scale").is_displayed()


def test_long_names_warnings_and_further_services_stay_visible(server, divvy, page):
    services = Services(divvy)
    services.apply("llama3-70b-instruct-chat", gpus=1).wait_ready(1)
    for name in "embed", "rerank":
        services.apply(name, gpus=1, replicas=0)
    page.go("#/services")
    page.wait_text("td", "llama3-70b-instruct-chat.1")
    overflowing = "return [...document.querySelectorAll('td')].filter(e => e.scrollWidth > e.clientWidth + 1).length"
    assert page.js(overflowing) == 0
    page.screenshot("services-long-name")
    page.emulate(PHONE)
    page.wait_text("tbody", "loaded in")
    page.screenshot("services-phone")
    assert page.js("return document.documentElement.scrollWidth") <= PHONE[0]

    server.machine.sim("fault", "gpu9", "hot")
    with WebProcess(divvy, "--board") as board:
        page.emulate(WALL)
        page.open(f"http://localhost:{board.port}/")
        page.wait_text("h2", "Services (2 of 3 shown)")
        page.wait_text(".remark", "thermal throttling")
        page.screenshot("board-16")
        assert page.element(".remark").is_displayed()
        assert page.js("return document.documentElement.scrollHeight") == WALL[1]
    divvy.run("service", "stop", "llama3-70b-instruct-chat")


def test_a_daemon_that_hangs_is_not_taken_for_a_broken_tunnel(divvy, page):
    try:
        with page.still():
            divvy.daemon.send_signal(signal.SIGSTOP)
        assert "SSH" not in page.wait_text("#notice", ".", hurry=False)
        page.wait_text("#notice", "divvyd is not responding")
    finally:
        divvy.daemon.send_signal(signal.SIGCONT)
    until(lambda: page.texts("#notice") == [""], "the notice disappears by itself")


def test_a_job_between_two_runs_has_started(divvy, page):
    job = divvy.submit("--name", "twice", *SLEEP)
    divvy.wait_state(job, "running")
    until(lambda: "0s" not in divvy.run("queue").stdout, "it has run for a second")
    divvy.run("pause", job)
    divvy.run("requeue", job)
    divvy.wait_state(job, "pending")
    page.go(f"#/job/{job}")
    page.wait_text("main .heading", "Paused")
    page.wait_text("main .answers", "Run time")
    page.click("main button", "Hold")
    until(lambda: divvy.show(job)["hold"], "it is held")
    page.click("main button", "Cancel job")
    page.wait_text("dialog", "It has run for")
    page.click("dialog button", "Yes")
    assert divvy.wait(job)["state"] == "cancelled"


def test_a_sweep_is_paused_once_no_task_runs(divvy, page):
    sweep = divvy.submit("--array", "0-8%3", "--gpus", 1, *SLEEP)
    for task in range(3):
        divvy.wait_state(sweep + task, "running")
    divvy.run("signal", "STOP", f"{sweep}_0")
    page.go("#/queue")
    page.wait_text("main tr", "2 running, 1 paused, 6 waiting")
    assert "Paused" not in page.js("return document.querySelector('main').innerText")
    page.go("#/")
    page.wait_text("main .cell", "Paused")
    divvy.run("pause", "--sweep", sweep)
    page.go(f"#/job/{sweep}")
    page.wait_text("main .heading", "Paused")
    page.wait_text("main .counts", "6 held")
    page.wait_text("main", f"divvy resume {sweep} --sweep")
