"""srun in scripts that were written for Slurm: a process for each slice."""

import re
import sys

import pytest

from harness import until
from host import require


def submit(divvy, box, text, *options):
    path = box.folder / "job.sh"
    path.write_text("#!/bin/bash\n" + text)
    job = divvy.submit("-o", box.folder / "log", *options, path)
    return job, box.folder / "log"


# Of the device that CUDA gives a process. Without a device filter, CUDA_VISIBLE_DEVICES has it too.
UUID = "$(divvy-probe | grep -v ^CUDA_ | grep -oE -e GPU-[-0-9a-f]+ -e MIG-[-0-9a-f]+)"
FOUR = "#SBATCH --gres=gpu:1g.10gb:4\n"


def test_a_script_runs_once_and_srun_on_every_slice(divvy, box):
    text = FOUR + ("echo once $SLURM_NTASKS; export MINE='a b'; cd /\n"
                   "srun --cpu-bind=none --mpi=none bash -c 'sleep 0.3; echo \"$SLURM_PROCID/$SLURM_NTASKS "
                   f"$SLURM_LOCALID $MINE $PWD $DIVVY_SLICES {UUID}\"'\n")
    job, log = submit(divvy, box, text)
    assert divvy.wait(job)["state"] == "completed"
    lines = log.read_text().splitlines()
    assert lines.count("once 4") == 1
    assert len(lines) == 5  # as in Slurm, the log has no remark on the options
    said = sorted(line.split() for line in lines if line[1:3] == "/4")
    assert [(s[0], s[1]) for s in said] == [(f"{i}/4", str(i)) for i in range(4)]
    assert all(s[2:5] == ["a", "b", "/"] for s in said)
    assert len({s[5] for s in said}) == 4 and len({s[6] for s in said}) == 4


def test_each_process_is_in_the_cgroup_of_its_slice(divvy, box):
    text = FOUR + "srun bash -c 'sleep 0.3; cat /proc/self/cgroup | tr \"\\n\" \" \"; echo'\n"
    job, log = submit(divvy, box, text)
    shown = divvy.wait(job)
    assert shown["state"] == "completed"
    require("cgroups")
    assert "task-" in log.read_text()
    for i in range(4):
        assert f"task-{i}" in log.read_text()


def test_steps_take_a_free_slice_or_wait_for_one(divvy, box):
    text = "#SBATCH --gres=gpu:1g.10gb:2\n" + (
        "for i in 1 2 3 4; do srun -n1 bash -c 'mkdir $DIVVY_TASK_ID || echo taken; sleep 0.2; "
        "echo step; rmdir $DIVVY_TASK_ID' & done; wait\n")
    job, log = submit(divvy, box, text)
    assert divvy.wait(job)["state"] == "completed"
    assert log.read_text().split() == ["step"] * 4


TWO = "#SBATCH --gres=gpu:2\n"


def lines_of(log, word):
    return sorted(line.split()[1:] for line in log.read_text().splitlines() if line.startswith(word + " "))


def test_each_step_and_each_process_has_cards_of_its_own(divvy, box):
    look = f"{UUID} $SLURM_STEP_GPUS $DIVVY_SLICES"
    text = TWO + "#SBATCH --ntasks=2\n" + (
        f"for i in 1 2 3; do srun --exact -n1 --gres=gpu:1 bash -c 'mkdir $SLURM_STEP_GPUS || echo taken; sleep 0.2; "
        f"rmdir $SLURM_STEP_GPUS; echo packed {look}' & done; wait\n"
        f"srun -n2 --gpus-per-task=1 bash -c 'echo each $SLURM_PROCID {look}'\n"
        f"srun -n4 --ntasks-per-gpu=2 bash -c 'echo pair $SLURM_PROCID $SLURM_STEP_GPUS'\n"
        "srun -n2 bash -c 'echo all $SLURM_STEP_GPUS'\n"
        "srun -n1 --gres=none bash -c 'echo none [$CUDA_VISIBLE_DEVICES]'\n"
        "srun --gres=gpu:3 true; echo status $?\n")
    job, log = submit(divvy, box, text)
    assert divvy.wait(job)["state"] == "completed"
    uuids = [card["uuid"] for card in divvy.json("gpus")["cards"]]
    each = [[uuids[i], str(i), f"gpu{i}"] for i in range(2)]
    packed = lines_of(log, "packed")
    assert len(packed) == 3 and sorted(map(tuple, {tuple(p) for p in packed})) == sorted(map(tuple, each))
    assert lines_of(log, "each") == [[str(i), *each[i]] for i in range(2)]
    assert lines_of(log, "pair") == [["0", "0"], ["1", "0"], ["2", "1"], ["3", "1"]]
    assert lines_of(log, "all") == [["0,1"]] * 2
    assert lines_of(log, "none") == [["[]"]] and lines_of(log, "status") == [["125"]]
    assert "requests 3 GPUs, but the job has 2" in log.read_text() and "taken" not in log.read_text()


def test_one_process_can_have_several_slices(divvy, box):
    look = 'echo has ${DIVVY_SLICES//,/ } $(awk -F, "{print NF}" <<<$CUDA_VISIBLE_DEVICES)'
    job = divvy.submit("-o", box.folder / "log", "--slice", "1g.10gb:3", "--tasks", "1", "--", "bash", "-c", look)
    assert divvy.wait(job)["state"] == "completed"
    (has,) = lines_of(box.folder / "log", "has")
    assert has[-1] == "3" and len(set(has)) == 4, has

    job, log = submit(divvy, box, f"#SBATCH --ntasks=2 --gpus-per-task=1g.10gb:2\nsrun bash -c '{look}'\n")
    assert divvy.wait(job)["state"] == "completed"
    first, second = lines_of(log, "has")
    assert first[-1] == second[-1] == "2" and len({*first, *second}) == 5, (first, second)


def test_srun_in_a_step_shares_what_that_has(divvy, box):
    nested = f"srun -n2 bash -c 'srun -n1 bash -c \"echo nested \\{UUID} \\$SLURM_STEP_ID\"'\n"
    for asks, options in (("1g.10gb:2", ""), ("2", "--gpus-per-task=1")):
        job, log = submit(divvy, box, f"#SBATCH --gres=gpu:{asks}\n" + nested.replace("-n2", f"-n2 {options}"))
        assert divvy.wait(job)["state"] == "completed"
        seen = lines_of(log, "nested")
        assert len({uuid for uuid, _ in seen}) == 2 and {number for _, number in seen} == {"1", "2"}, seen


def test_names_of_files_know_the_step(divvy, box):
    text = "#SBATCH --time=1\nsrun -n1 -o s-%s-%J true\nsrun -n2 -o s-%2s-%t true\nsrun -n2 -o 1 bash -c 'echo only $SLURM_PROCID'\n" \
        "A=1 srun --export=ALL,A=2 bash -c 'echo env $A'\nsrun -o none echo nothing\n"
    job, log = submit(divvy, box, text)
    assert divvy.wait(job)["state"] == "completed", log.read_text()
    assert sorted(path.name for path in box.folder.glob("s-*")) == ["s-0-%d.0" % job, "s-01-0", "s-01-1"]
    assert log.read_text() == "only 1\nenv 2\n"


def test_the_owner_s_name_is_known_without_his_environment(divvy, box):
    job, log = submit(divvy, box, "#SBATCH --time=1\nenv -u USER srun -o of-%u.log true\n")
    assert divvy.wait(job)["state"] == "completed", log.read_text()
    assert (box.folder / f"of-{divvy.show(job)['user']}.log").exists()


def test_the_worst_status_is_srun_s(divvy, box):
    text = "#SBATCH --ntasks=3\n" + "srun bash -c 'exit $((SLURM_PROCID * 3))'\necho got $?\n" \
        "srun -n 2 bash -c 'kill -9 $$'\necho got $?\nsrun ./nothing-there\necho got $?\n"
    job, log = submit(divvy, box, text)
    assert divvy.wait(job)["state"] == "completed"
    said = log.read_text()
    assert [line for line in said.splitlines() if line.startswith("got")] == ["got 6", "got 137", "got 127"]
    assert re.search(r"srun: error: \S+: task 2: Exited with exit code 6\n", said) and "nothing-there" in said
    assert re.search(r"srun: error: \S+: task 1: Killed\n", said)


def test_output_files_and_names(divvy, box):
    text = ("#SBATCH --ntasks=2 -J fit\n#SBATCH -o %x-%j.out\n#SBATCH -e %x-%j.err\n"
            "#SBATCH --chdir=run\n"
            "echo out; echo err >&2; echo $SLURM_SUBMIT_DIR $PWD\n"
            f"srun -o {box.folder}/p%t bash -c 'echo $SLURM_PROCID'\n")
    path = box.folder / "job.sh"
    path.write_text("#!/bin/bash\n" + text)
    (box.folder / "run").mkdir()
    job = divvy.submit(path, cwd=box.folder)
    assert divvy.wait(job)["state"] == "completed"
    assert (box.folder / f"run/fit-{job}.out").read_text() == f"out\n{box.folder} {box.folder}/run\n"
    assert (box.folder / f"run/fit-{job}.err").read_text() == "err\n"
    assert [(box.folder / f"p{i}").read_text() for i in (0, 1)] == ["0\n", "1\n"]


def test_files_of_an_array_and_of_its_processes(divvy, box):
    text = ("#SBATCH --ntasks=2 --array=1-2 -J fit\n"
            f"srun -o {box.folder}/%x-%A_%a_%2t.log bash -c 'echo $SLURM_ARRAY_TASK_ID $SLURM_PROCID'\n")
    path = box.folder / "job.sh"
    path.write_text("#!/bin/bash\n" + text)
    job = divvy.submit(path, cwd=box.folder)
    assert divvy.run("wait", job).returncode == 0
    assert {log.name: log.read_text() for log in box.folder.glob("fit-*")} == {
        f"fit-{job}_{i}_0{process}.log": f"{i} {process}\n" for i in (1, 2) for process in (0, 1)}


def test_each_line_says_which_process_it_is_of(divvy, box):
    text = FOUR + (f"srun -l -o {box.folder}/all bash -c 'echo a; echo b >&2; printf c'\n"
                   "srun -n1 --label bash -c 'echo only; exit 3'\necho got $?\n")
    job, log = submit(divvy, box, text)
    assert divvy.wait(job)["state"] == "completed"
    lines = (box.folder / "all").read_text().splitlines()
    assert sorted(lines) == [f"{i}: {word}" for i in range(4) for word in "abc"]
    assert "0: only" in log.read_text().splitlines() and "got 3" in log.read_text()
    assert "left out" not in log.read_text() and "no meaning here" not in log.read_text()


def test_labelled_output_that_is_lost_is_no_success(divvy, box):
    text = FOUR + "srun --label seq 20000 >/dev/full\necho got $?\nsrun --label echo a >/dev/null\necho got $?\n"
    job, log = submit(divvy, box, text)
    assert divvy.wait(job)["state"] == "completed"
    said = log.read_text()
    assert [line for line in said.splitlines() if line.startswith("got")] == ["got 1", "got 0"], said
    assert "cannot forward the output of task 3: No space left on device" in said


@pytest.mark.slow
def test_labels_wait_for_a_reader_whatever_the_pipe_says(divvy, box):
    (box.folder / "shy.py").write_text(
        "import fcntl, os, subprocess, sys, time\n"
        "ours, its = os.pipe()\n"
        "fcntl.fcntl(its, fcntl.F_SETFL, fcntl.fcntl(its, fcntl.F_GETFL) | os.O_NONBLOCK)\n"
        "srun = subprocess.Popen(['srun', '--label', 'seq', '30000'], stdout=its)\n"
        "os.close(its)\n"
        "time.sleep(0.5)\n"
        "lines = open(ours).read().splitlines()\n"
        "print('lines', len(lines), len(set(lines)), 'got', srun.wait())\n")
    job, log = submit(divvy, box, FOUR + f"{sys.executable} {box.folder}/shy.py\n")
    assert divvy.wait(job)["state"] == "completed"
    assert "lines 120000 120000 got 0" in log.read_text()


def test_signals_go_on_and_the_end_of_the_job_ends_all(divvy, box):
    text = FOUR + ("srun bash -c 'trap \"echo heard; exit 7\" USR1; echo up; while :; do sleep 0.05; done' &\n"
                   "until [ $(grep -c up log) = 4 ]; do sleep 0.05; done\n"
                   "kill -USR1 $!; wait $!; echo got $?\n"
                   "srun sleep 1000 & echo again; wait\n")
    job, log = submit(divvy, box, text)
    until(lambda: log.exists() and "again" in log.read_text(), "the second step begins")
    said = log.read_text()
    assert said.count("heard") == 4 and "got 7" in said
    divvy.run("cancel", job)
    assert divvy.wait(job)["state"] == "cancelled"
    assert not [p for p in divvy.processes() if b"sleep\x001000" in open(f"/proc/{p}/cmdline", "rb").read()]


def test_a_killed_daemon_leaves_steps_alone_and_more_can_begin(divvy, box):
    text = FOUR + ("srun bash -c 'echo up; until [ -e go ]; do sleep 0.05; done; echo done'\n"
                   "srun bash -c 'echo second'\n")
    job, log = submit(divvy, box, text)
    until(lambda: log.exists() and log.read_text().count("up") == 4, "the step runs")
    divvy.kill()
    (box.folder / "go").touch()
    until(lambda: log.read_text().count("second") == 4, "the next step ran without a daemon")
    divvy.start()
    assert divvy.wait(job)["state"] == "completed"
    assert log.read_text().count("done") == 4


def test_what_srun_cannot_do_it_says(divvy, box):
    text = "#SBATCH --ntasks=1\nsrun --multi-prog x\necho got $?\nsrun -N 2 true\nsrun\nsrun --nonsense true\n"
    job, log = submit(divvy, box, text)
    assert divvy.wait(job)["state"] == "failed"
    said = log.read_text()
    assert "got 125" in said and "SLURM_PROCID" in said and "one machine" in said
    assert "the command is missing" in said and "--nonsense" in said


def test_several_slices_in_a_container_are_refused(divvy, box):
    path = box.folder / "job.sh"
    path.write_text("#!/bin/bash\n" + FOUR + "srun true\n")
    done = divvy.run("submit", "--container", "docker.io/library/busybox", path, check=False)
    assert done.returncode == 2 and "no srun" in done.stderr
