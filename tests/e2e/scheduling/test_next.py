"""divvy change --next and scontrol top. tests/unit/core/sched/order has the scheduler's rules."""
import shutil

import pytest

import harness
from reference_server import Server

SLEEP = ("--", "sleep", "600")


def order(divvy):
    return [job["id"] for job in divvy.ask("GET", "/v1/jobs?order=start&state=pending")[1]["jobs"]]


def why(answer):
    return {term["what"]: term["text"] for term in answer["terms"]}


@pytest.mark.smoke
def test_the_job_starts_next_even_after_a_restart(divvy):
    running, a, b, c = (divvy.submit("--gpus", "2", "--time", "1h", *SLEEP) for _ in range(4))
    divvy.wait_state(running, "running")
    assert divvy.json("change", c, "--next", "--time", "2h") == {"jobs": [c]}
    assert order(divvy) == [c, a, b]
    assert "put it first" in why(divvy.json("why", c))["next"]
    assert why(divvy.json("why", a))["next"] == "1 job was put ahead of it with --next"
    assert f"put job {c} of " in divvy.said()

    harness.run(harness.PROGRAMS / "srun/scontrol", "top", f"{b},{a}", env=divvy.env)
    assert order(divvy) == [b, a, c]
    divvy.run("change", a, "--nice", "0")
    divvy.kill()
    divvy.start()
    assert order(divvy) == [b, c, a]
    divvy.run("cancel", running)
    divvy.wait_state(b, "running")

    for job, said in (b, "has already started"), (running, "has already ended"):
        done = divvy.run("change", job, "--next", check=False)
        assert done.returncode == 1 and said in done.stderr
    assert divvy.ask("PATCH", f"/v1/jobs/{a}", {"next": True, "nice": 1})[0] == 400


@pytest.mark.slow
def test_a_task_gets_the_next_slot_of_its_array(divvy):
    running = divvy.submit("--gpus", "2", "--time", "1h", *SLEEP)
    array = divvy.submit("--gpus", "1", "--time", "1h", "--array", "0-5%1", *SLEEP)
    divvy.run("change", f"{array}_3", "--next")
    divvy.run("cancel", running)
    divvy.wait_state(array + 3, "running")
    divvy.run("change", f"{array}_5", "--next")
    divvy.kill()
    divvy.start()
    for ends, starts in (3, 5), (5, 0):
        divvy.run("cancel", f"{array}_{ends}")
        divvy.wait_state(array + starts, "running")


@pytest.mark.root
@pytest.mark.slow
def test_users_and_an_operator_on_a_server_as_set_up(box):
    with Server(box, "rtx4090:1") as server:
        server.first_day({"anna": "nlp", "ben": "nlp"}, {}, until_command="divvy pool")
        server.shell("divvy pool all queue")

        def submit(user, limit):
            return server.divvy("submit", "--gpus", "1", "--time", limit, *SLEEP, user=user)["id"]

        def starts_after(job):
            server.cancel(job)
            return harness.until(lambda: [j["id"] for j in server.divvy("queue")["jobs"] if j["state"] == "running"],
                                 "another job runs")

        first, short, shorter, urgent = (submit("anna", limit) for limit in ("1h", "2h", "1h", "8h"))
        assert server.shell(f"divvy change {urgent} --next", "ben", check=False).returncode == 5
        server.shell(f"divvy change {urgent} --next", "anna")
        assert "first among the jobs of anna" in why(server.divvy("why", urgent))["next"]
        assert starts_after(first) == [urgent]

        server.shell(f"divvy hold {short} {shorter}", "anna")  # which gives up her reservation
        bens = [submit("ben", "12h"), submit("ben", "12h")]
        server.shell(f"divvy release {short} {shorter}", "anna")
        server.shell(f"divvy change {shorter} --next", "anna")  # Ben has used less, and has the reservation
        server.shell(f"divvy change {short} --next")
        assert f"#{bens[0]}" in why(server.divvy("why", short))["kept for"]
        assert starts_after(urgent) == [bens[0]]
        assert starts_after(bens[0]) == [short]

        server.shell(f"divvy requeue {short}", "anna")  # the operator's choice was for one start
        harness.until(lambda: "next_of_all" not in server.divvy("show", short), "it is requeued")
        server.shell(f"divvy change {shorter} --next")
        assert "only first among your own" in server.shell(f"divvy change {shorter} --time 9h", "anna").stderr
        assert "next_of_all" not in server.divvy("show", shorter)


@pytest.mark.root
def test_the_answer_says_which_jobs_were_passed(divvy):
    for uid, passed in (0, "all waiting jobs"), (2, "your other waiting jobs"):
        job = divvy.submit("--hold", "--output", "/dev/null", *SLEEP, user=2, cwd="/")
        login = [shutil.which("setpriv"), f"--reuid={uid}", f"--regid={uid}", "--clear-groups"]
        assert f"ahead of {passed}" in harness.on_terminal([*login, divvy.client, "change", str(job), "--next"], divvy.env)
