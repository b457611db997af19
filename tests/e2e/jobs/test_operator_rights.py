"""Operators decide when and with what another user's job runs. Only its owner says what it runs."""

import json

import pytest

from harness import PROGRAMS, run, until
from host import needs

pytestmark = [pytest.mark.root, needs("other users")]

OPERATOR, STRANGER = 1, 2  # daemon and bin
NOT_PERMITTED = 5
TELL = 'echo "$(id -un) $TOKEN" >ran'


@pytest.fixture
def server(box):
    box.machine.up("rtx4090:2")
    box.divvy.configure("cards: {default: {pool: queue, mode: shared}}\noperators: daemon\n")
    return box.divvy.start()


def refusal(divvy, *words, user):
    done = divvy.run(*words, user=user, check=False)
    assert done.returncode == NOT_PERMITTED, done
    return done.stderr


def test_an_operator_runs_nothing_as_root(server, box):
    job = server.submit("--hold", "--name", "mine", "--env", "TOKEN=secret", "--", "true")
    for option in (
        ["--on-start", TELL],
        ["--on-end", TELL],
        ["--time", "2h", "--on-time-warning", TELL],
        ["--env", "LD_PRELOAD=/none.so"],
        ["--name", "../elsewhere"],
        ["--append"],
        ["--", "sh", "-c", TELL],
    ):
        assert "only the owner" in refusal(server, "change", job, *option, user=OPERATOR), option
    shown = server.show(job)
    assert (shown["name"], shown.get("changed_by")) == ("mine", None)
    assert shown["limit_us"] != 7200e6

    server.run("change", job, "--on-end", 'echo "$TOKEN" >own')
    server.run("release", job)
    own = box.folder / "own"
    until(lambda: own.exists() and own.read_text() == "secret\n", "the owner's command has run")
    assert not (box.folder / "ran").exists()
    assert "changed_by" not in server.show(job)


def test_root_sets_no_command_for_a_user_or_for_the_rest_of_an_array(server):
    array = server.submit("--hold", "--array", "0-2", "-o", "/dev/null", "--", "true", user=STRANGER, cwd="/")
    server.run("cancel", f"{array}_0")
    for key in "on_end", "tell_once", "a_field_of_a_later_release":
        status, answer = server.ask("PATCH", f"/v1/jobs/{array}", {"nice": 1, key: TELL})
        assert (status, f"'{key}'" in json.dumps(answer)) == (403, True)


def test_scontrol_has_the_same_rights(server):
    job = server.submit("--hold", "--name", "mine", "--", "true")
    login = ["setpriv", f"--reuid={OPERATOR}", f"--regid={OPERATOR}", "--clear-groups"]
    update = [*login, PROGRAMS / "srun/scontrol", "update", f"JobId={job}"]
    assert run(*update, "JobName=theirs", env=server.env, check=False).returncode == 1
    run(*update, "TimeLimit=90", env=server.env)
    shown = server.show(job)
    assert (shown["name"], shown["limit_us"], shown["changed_by"]) == ("mine", 5400e6, "daemon")


@pytest.mark.slow
def test_an_operator_still_changes_resources_limits_and_scheduling(server):
    first = server.submit("--hold", "--", "true")
    array = server.submit("--hold", "--array", "0-2", "--", "true")
    for options in (
        "--gpu-mem 2G --gpu-mem-max 4G --no-shim --recall-signal USR1",
        "--gpu-mem auto",
        "--gpus 1 --gpu-type rtx4090 --mem 1G --cpus 1 --time 2h --signal USR1@60s",
        f"--dependency afterok:{first} --keep-invalid --begin now+1hour --deadline now+2days",
        "--time 1h --nice 3 --account root --array %1 --retries 1 --max-failures 2",
        "--requeue-on-fault",
    ):
        server.run("change", array, *options.split(), user=OPERATOR)
    last = server.show(f"{array}_2")
    assert (last["nice"], last["limit_us"], last["changed_by"]) == (3, 3600e6, "daemon")
    server.run("release", array, user=OPERATOR)
    for what in "changed (requeue_on_fault)", "released":
        assert f"job {array} of root: 3 tasks {what} by daemon" in server.said()
    assert "only its owner and operators" in refusal(server, "change", array, "--nice", "1", user=STRANGER)


@pytest.mark.slow
def test_the_log_and_show_name_the_operator_also_after_a_crash(server):
    waiting = ("--begin", "now+1hour", "--", "true")
    running = ("--gpu-mem", "2G", "--time", "1h", "--", "sleep", "600")
    requests = [
        (waiting, "change --nice 2", "job {} of root: changed (nice) by daemon"),
        (waiting, "change --next", "daemon put job {} of root first"),
        (waiting, "hold", "job {} of root: held by daemon"),
        (("--hold", *waiting), "release", "job {} of root: released by daemon"),
        (running, "change --time 2h", "job {} of root: changed (limit_us) by daemon"),
        (running, "change --gpu-mem 3G", "job {} of root: changed (request, together) by daemon"),
        (running, "requeue", "job {} of root: requeued by daemon"),
    ]
    jobs = []
    for submission, request, line in requests:
        jobs.append(server.submit(*submission))
        if submission is running:
            server.wait_state(jobs[-1], "running")
        server.run(*request.split(), jobs[-1], user=OPERATOR)
        assert line.format(jobs[-1]) in server.said()
    server.run("signal", "CONT", jobs[4], user=OPERATOR)
    assert f"job {jobs[4]} of root: signalled by daemon" in server.said()

    server.kill()
    server.start()
    server.run("change", jobs[0], "--nice", "1")  # The owner's own change hides nobody.
    server.run("cancel", *jobs)
    for job in jobs:
        assert server.wait(job)["changed_by"] == "daemon"
    rows = [line.split() for line in server.run("show", jobs[0]).stdout.splitlines()]
    assert ["changed", "by", "daemon"] in rows
