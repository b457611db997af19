"""A submission runs what was typed, once, and says so."""

import shlex

import harness
import pytest
from terminal import Terminal

WITHOUT_A_PROGRAM = [
    "python3 -",
    "python3",
    "/usr/bin/python3 -u -W ignore - --lr 0.1",
    "python3 /dev/stdin",
    "bash",
    "bash -euo pipefail",
    "bash -ls -- one two",
    "sh -",
    "perl -w",
    "env -u X A=1 nice -n 5 timeout 1h python3 -",
    "uv run -",
    "uv run --with numpy python",
    "conda run -n base --no-capture-output python -",
    "A=1 python3 -",
    "'cd / && python3 >log 2>&1'",
    "'source env.sh; python3 - | tee log'",
    "bash -lc 'python3 -'",
    "bash -euo pipefail -c 'python3 -'",
    "srun --gpus 1 --mem 4G python3 -",
    "uv run --with-requirements work python -",
    "numactl -N 0 apptainer exec --nv -B /data image.sif python3 -",
    "R --no-save --args 1 -e",
]
WITH_A_PROGRAM = [
    "python3 -c pass -",
    "python3 --version",
    "python3 -m this",
    "python3 -Werror -m this",
    "python3 work -",
    "bash - work",
    "bash -o pipefail work",
    "bash -sc true",
    "bash -euo pipefail -c 'python3 work'",
    "srun -J python3 work",
    "apptainer exec python3 work",
    "R --no-save -f work --args 1",
    "./node",
    "cat -",
    "which python3",
    "env -u python3",
    "uv pip install -r -",
    "uv run pytest python",
    "--srun 1 -- srun --input=work python3",
    "'python3 - <work'",
    "'cat work | python3 -'",
    "'(cd / && python3) <work'",
    "'python3 work; bash'",
    "'source work; bash'",
]


@pytest.fixture
def submit(box, divvy):
    for name in "uv", "conda", "node", "numactl", "apptainer", "R", "work":
        harness.write_program(box.folder / name, "#!/bin/sh\n")
    env = {"PATH": f"{box.folder}:{divvy.env['PATH']}"}

    def call(line):
        words = shlex.split(line if line.startswith("--") else f"-- {line}")
        return divvy.run("submit", "--hold", *words, check=False, env=env)

    return call


def test_an_interpreter_without_a_program_is_refused(divvy, submit):
    for line in WITHOUT_A_PROGRAM:
        done = submit(line)
        assert done.returncode == 2 and "divvy run" in done.stderr, line
    assert divvy.json("queue")["jobs"] == []


def test_a_command_with_a_program_or_an_input_is_accepted(submit):
    for line in WITH_A_PROGRAM:
        done = submit(line)
        assert done.returncode == 0 and "standard input" not in done.stderr, line
    done = submit("'python3 work && python3 -'")
    assert done.returncode == 0 and "standard input" in done.stderr


def test_every_way_to_a_batch_job_is_checked(box, divvy):
    (box.folder / "jobs.txt").write_text("true\npython3 -\n")
    held = divvy.submit("--hold", "true")
    for words in (
        ["submit", "--batch", "jobs.txt"],
        ["submit", "--again", held, "--", "bash"],
        ["change", held, "--", "python3", "-"],
    ):
        done = divvy.run(*words, check=False)
        assert done.returncode and "standard input" in done.stderr, words
    sbatch = [harness.PROGRAMS / "srun/sbatch", "--wrap", "python3 -"]
    assert "standard input" in harness.run(*sbatch, env=divvy.env, cwd=box.folder, check=False).stderr
    assert [job["id"] for job in divvy.json("queue")["jobs"]] == [held]
    assert divvy.run("submit", "--when").stderr == ""
    assert "standard input" in divvy.run("submit", "--when", "--", "bash").stderr


def test_the_suggested_command_runs_the_program(box, divvy):
    (box.folder / "program").write_text("print(6 * 7)\n")
    with open(box.folder / "program") as program:
        assert divvy.run("run", "--", "python3", "-", stdin=program).stdout == "42\n"


@pytest.mark.parametrize("result", ["false", "true"])
def test_retry_starts_no_second_copy(box, divvy, result):
    job = divvy.submit(f"[ -e mended ] && exec sleep 600; {result}")
    divvy.wait(job)
    (box.folder / "mended").touch()
    copy = int(divvy.run("retry", job).stdout)
    again = divvy.run("retry", job, check=False)
    assert again.returncode == 1 and f"#{copy}" in again.stderr
    assert [one["id"] for one in divvy.json("queue")["jobs"]] == [copy]

    divvy.run("cancel", copy)
    divvy.wait(copy)
    assert divvy.run("retry", job).stdout.split() == [str(copy + 1)]
    assert divvy.run("submit", "--again", job).stdout.split() == [str(copy + 2)]


@pytest.mark.slow
def test_simultaneous_retries_start_one_copy(box, divvy):
    jobs = [divvy.submit("--hold", "sleep", "600") for _ in range(20)]  # each prolongs the check
    divvy.run("cancel", *jobs)
    script = "for i in 1 2 3 4; do divvy retry 1-20 & done; wait"
    done = harness.run("sh", "-c", script, env=divvy.env, cwd=box.folder)
    assert len(divvy.json("queue")["jobs"]) == len(jobs)
    assert done.stderr.count("already being retried") == 3


def test_retry_copies_a_task_once(divvy):
    array = divvy.submit("--hold", "--array", "1-2", "sleep", "600")
    divvy.run("cancel", array)
    assert len(divvy.run("retry", f"{array}_2", f"{array}_2").stdout.split()) == 1
    assert divvy.run("retry", f"{array}_2", check=False).returncode == 1
    assert divvy.run("retry", f"{array}_1").returncode == 0


def test_a_redirected_submission_answers_on_the_terminal(box, divvy):
    def shown(line):
        script = f"cd {shlex.quote(str(box.folder))} && divvy {line}"
        terminal = Terminal(divvy, "-c", script, program=["sh"])
        assert terminal.end() == 0
        return terminal.seen

    log = box.folder / "train.log"
    (box.folder / "jobs.txt").write_text("--cpus 1 -- true\n" * 2)
    assert "divvy-1.out" in shown("submit --cpus 1 -- true >train.log") and log.read_text() == "1\n"
    assert "submitted #2" in shown("submit --again 1 >>train.log") and log.read_text() == "1\n2\n"
    assert "#3 and 1 more" in shown("submit --batch jobs.txt >train.log") and log.read_text() == "3\n4\n"
    # Without cgroups, --cpus would get a warning.
    assert shown("submit --quiet -- true >train.log") == ""
    assert shown("submit --gpus 1 -- true | cat").split() == ["6"]
