"""Lists call a paused job paused, on a terminal and in a pipe."""

import harness


def test_queue_and_top_show_which_job_is_paused(divvy):
    jobs = [divvy.submit("--name", name, "--", "sleep", "600") for name in ("first", "second")]
    for job in jobs:
        divvy.wait_state(job, "running")
    pauses = []

    def pause_once_listed(screen):
        if "first" in screen and not pauses:
            pauses.append(divvy.run("pause", jobs[0]))
        return "paused" in screen

    assert "paused" in harness.on_terminal([divvy.client, "top"], divvy.env, columns=160, enough=pause_once_listed)
    table = harness.on_terminal([divvy.client, "queue"], divvy.env, columns=160)
    assert [("first" in line, "second" in line) for line in table.splitlines() if "paused" in line] == [(True, False)]
    assert sum("paused" in line for line in divvy.run("queue").stdout.splitlines()) == 1
    assert f"#{jobs[0]} is paused" in harness.on_terminal([divvy.client, "why", jobs[0]], divvy.env)
    divvy.run("resume")
    assert "paused" not in harness.on_terminal([divvy.client, "queue"], divvy.env, columns=160)
