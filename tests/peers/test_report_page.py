"""`divvy report` in Chromium, and as an ordinary user of the reference servers."""
import pytest

from browser import PHONE
from harness import until
from recorded_use import add_hours, add_past_jobs, database, noon_us, run_job
from reference_server import Server

MARKUP = "<img src=x onerror=window.run=1>"


def test_the_html_draws_its_charts_and_loads_nothing(divvy, page, tmp_path):
    run_job(divvy, "--gpus", "1")
    with database(divvy) as db:
        for day in range(14, 28):
            add_hours(db, noon_us(day), MARKUP, 1, outside=20 + day % 4, measured=20, busy=3)
        for day in range(1, 14):
            add_past_jobs(db, "alice", day, count=5 + day % 5, wait_hours=0.2)
    file = tmp_path / "report.html"
    file.write_text(divvy.run("report", "--days", "14", "--compare", "--html").stdout)
    page.open(file.as_uri())
    page.wait_text("figcaption", "Utilization: GPU hours a day", hurry=False)
    assert page.js("return document.querySelectorAll('.bar').length") == 2 * 28
    assert MARKUP in page.texts("th") and not page.js("return window.run")
    assert any("ask for --gpu-mem 7G" in text for text in page.texts("p"))
    assert page.js("return performance.getEntriesByType('resource').length") == 0
    below = "return document.querySelector('.overview').getBoundingClientRect().bottom > innerHeight"
    assert not page.js(below) and {"Part of the server", "Median wait"} <= set(page.texts("th"))
    assert {"Held by jobs", "Held but idle"} <= set(page.texts("dt")) and not {"A", "B"} & set(page.texts("th"))
    page.audit("report")
    page.emulate(PHONE)
    page.audit("report-phone")


@pytest.mark.root
@pytest.mark.parametrize("name", ["lab", "hgx"])
def test_any_user_sees_jobs_and_unmanaged_work(box, name):
    with Server(box, name) as server:
        server.first_day({"anna": "nlp-lab", "ben": "nlp-lab"}, modes={}, unproved=("memory",))
        server.shell("divvy pool gpu1 off")
        server.start_program("train", 1, "3G", user="ben")
        gpu, = server.gpus_of(server.submit("anna", "--gpus", "1"))

        def users() -> dict:
            lines = {line["name"]: line for line in server.divvy("report", user="ben")["users"]}
            return lines if lines.get("ben", {}).get("unmanaged_gpu_hours") else {}
        lines = until(users, "the unmanaged process is counted", every=0.3)
        assert lines["anna"]["held_gpu_hours"] > 0 == lines["ben"]["held_gpu_hours"]
        mine = server.divvy("report", "--user", "anna", user="anna")
        assert [line["name"] for line in mine["gpus"] if line["tenants_peak"]] == [f"gpu{gpu}"]
