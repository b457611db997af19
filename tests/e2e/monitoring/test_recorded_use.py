"""The history keeps what jobs and unmanaged processes used."""
import csv
import io

import pytest

from harness import until
from recorded_use import DAY_US, GIB, database, end_program, insert, run_job, sample, sessions


@pytest.mark.smoke
def test_a_session_lasts_while_its_user_has_processes_and_across_a_crash(box, machine):
    divvy = box.divvy
    divvy.start()
    first = machine.program("train", "--mem", "4G", "--load", "50", gpu=1)
    sample(divvy, 1, 4 * GIB, load=1)
    second = machine.program("eval", "--mem", "2G", gpu=1)
    sample(divvy, 1, 6 * GIB)
    end_program(divvy, second)
    before, = sessions(divvy)
    assert divvy.json("gpus")["cards"][1]["pool"] == "off"

    divvy.kill()
    divvy.start()
    sample(divvy, 1, 4 * GIB)
    end_program(divvy, first)
    whole, = sessions(divvy)
    assert whole["allocation"]["gpu"] == 1 and whole["start_wall_us"] == before["start_wall_us"]
    assert whole["end_wall_us"] > before["end_wall_us"]
    assert 6 * GIB <= whole["gpu_mem_peak_bytes"] < 8 * GIB and whole["gpu_load_percent"] is not None
    line, = divvy.json("usage", "--from", "2020-01-01")["lines"]
    assert line["key"] == whole["user"]
    assert line["outside_card_hours"] * 3.6e9 == pytest.approx(whole["end_wall_us"] - whole["start_wall_us"], abs=3600)

    later = machine.program("train", "--mem", "1G", gpu=1)
    sample(divvy, 1, GIB)
    end_program(divvy, later)
    page = divvy.ask("GET", "/v1/history/unmanaged?limit=1")[1]
    assert page["sessions"] == [whole] == sessions(divvy, f"?started_before={whole['end_wall_us']}")
    new, = sessions(divvy, f"?after={page['next']}")
    assert GIB <= new["gpu_mem_peak_bytes"] < 2 * GIB
    assert sessions(divvy, "?user=nobody-here") == []
    assert divvy.ask("GET", "/v1/history/unmanaged?order=newest")[0] == 400

    with database(divvy) as db:
        row = dict(db.execute("SELECT * FROM unmanaged_sessions").fetchone())
        insert(db, "unmanaged_sessions", {**row, "started_wall_us": DAY_US, "ended_wall_us": 2 * DAY_US})
    until(lambda: sessions(divvy) == [whole, new], "only the expired session is deleted")


def test_the_history_has_what_a_job_used(divvy):
    used = run_job(divvy, "--gpus", "1")["exit"]
    divvy.wait(divvy.submit("--", "true"))
    measured, unmeasured = csv.DictReader(io.StringIO(divvy.run("history", "--csv").stdout))
    assert list(measured)[20:22] == ["gpu_mem_used", "gpu_load"]
    assert int(measured["gpu_mem_used"]) == used["gpu_mem_peak_bytes"] >= 6 * GIB
    assert int(measured["gpu_load"]) == used["gpu_load_percent"]
    assert unmeasured["gpu_mem_used"] == unmeasured["gpu_load"] == ""
