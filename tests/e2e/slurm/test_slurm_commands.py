"""Slurm's commands on a server that has Divvy and no Slurm: what they write, and how they exit."""
import contextlib
import json
import re
import socket
import socketserver
import threading

import pytest

import harness
from harness import run, until
from host import require

HOST = socket.gethostname()
ONE_GPU = "(0|GPU-)"  # how CUDA_VISIBLE_DEVICES begins, with a device filter and without


@pytest.fixture
def slurm(divvy, box):
    """Runs a line of shell with the commands on its PATH."""
    env = {**divvy.env, "PATH": f"{harness.PROGRAMS / 'srun'}:{divvy.env['PATH']}"}

    def call(line, status=0):
        done = run("bash", "-c", line, env=env, check=False, cwd=box.folder)
        assert done.returncode == status, (line, done.returncode, done.stdout, done.stderr)
        return done
    return call


def submitted(slurm, words):
    return int(slurm(f"sbatch --parsable {words}").stdout)


def test_a_script_is_submitted_as_slurm_does_it(slurm, divvy, box):
    (box.folder / "train.sh").write_text(
        "#!/bin/bash\n#SBATCH -J theirs\n#SBATCH --gres=gpu:1\n#SBATCH --ntasks=2\n"
        'echo "$1 $SLURM_JOB_NAME $SLURM_NTASKS ${CUDA_VISIBLE_DEVICES:0:4} $(scontrol show hostnames)"\n')
    done = slurm("sbatch -J ours train.sh 'a b'")
    job = int(re.fullmatch(r"Submitted batch job (\d+)\n", done.stdout)[1])
    assert divvy.wait(job)["state"] == "completed"
    assert re.fullmatch(f"a b ours 2 {ONE_GPU} {HOST}\n", (box.folder / f"slurm-{job}.out").read_text())


@pytest.mark.parametrize("command", ["sacct", "squeue --json"])
def test_a_closed_pipe_is_silent_and_a_full_disk_is_not(slurm, command):
    assert slurm(f"exec 3> >(true); wait $!; {command} >&3", status=1).stderr == ""
    assert "cannot write: No space left on device" in slurm(f"{command} >/dev/full", status=1).stderr


def test_a_job_without_a_qos_is_selected_as_normal(slurm, divvy):
    job = submitted(slurm, "--hold --wrap true")
    assert slurm("squeue -h -q normal -o '%i %q'").stdout == f"{job} normal\n"
    assert slurm("squeue -h -q other").stdout == ""
    assert slurm("sacct -nXP -q normal -o JobID").stdout == f"{job}\n"
    slurm("scancel --me -q normal")
    assert divvy.wait(job)["state"] == "cancelled"


def test_what_sbatch_is_told_counts_before_the_script(slurm, divvy, box):
    (box.folder / "job.sh").write_text("#!/bin/sh\n#SBATCH --gres=gpu:2 --time=9\n#SBATCH -n 4\n#DIVVY --name mine\ntrue\n")
    shown = divvy.show(submitted(slurm, "--gpus=1g.10gb:1 -t 5 -J first job.sh"))
    assert (shown["asks"], shown["limit_us"], shown["name"]) == ("1g.10gb", 300 * 10**6, "first")


@pytest.mark.slow
@pytest.mark.parametrize("call", ["sbatch --parsable --wrap 'echo $0 in $PWD'", "sbatch --parsable",
                                  "sbatch --parsable /dev/stdin"])
def test_commands_and_standard_input(slurm, divvy, box, call):
    script = "" if "--wrap" in call else " <<'EOF'\n#!/bin/sh\necho in $PWD\nEOF"
    job = int(slurm(call + script).stdout)
    assert divvy.wait(job)["state"] == "completed"
    assert f"in {box.folder}\n" in (box.folder / f"slurm-{job}.out").read_text()


def test_a_folder_for_each_job_is_made(slurm, divvy, box):
    job = submitted(slurm, "-o runs/%j/log -e runs/errors/%j/log --wrap 'echo here; echo there >&2'")
    assert divvy.wait(job)["state"] == "completed"
    assert (box.folder / f"runs/{job}/log").read_text() == "here\n"
    assert (box.folder / f"runs/errors/{job}/log").read_text() == "there\n"


def test_each_task_of_an_array_has_its_file(slurm, divvy, box):
    job = submitted(slurm, "--array=1-2 --wait --wrap 'echo $SLURM_ARRAY_TASK_ID' | head -1")
    assert [(box.folder / f"slurm-{job}_{i}.out").read_text() for i in (1, 2)] == ["1\n", "2\n"]
    assert slurm(f"sacct -X -n -P -j {job} -o JobID,JobIDRaw,State").stdout == \
        f"{job}_1|{job}|COMPLETED\n{job}_2|{job + 1}|COMPLETED\n"


@pytest.mark.parametrize("words, status, said", [
    ("--gres=gpu:9 --wrap true", 1, "Batch job submission failed: "), ("-t soon --wrap true", 255, "soon"),
    ("nofile.sh", 1, "error: Unable to open file nofile.sh"), ("--nodes=2 --wrap true", 255, "one machine"),
    ("--nosuch --wrap true", 255, "--nosuch"), ("--wrap 'exit 7' --wait", 7, ""),
    ("--wrap 'kill -9 $$' --wait", 1, ""), ("--gpus=1 --gres=gpu:2 --wrap true", 255, "already requested by --gpus"),
])
@pytest.mark.slow
def test_how_sbatch_exits(slurm, words, status, said):
    assert said in slurm(f"sbatch {words}", status).stderr


def test_a_misspelled_line_of_a_script_is_refused(slurm, divvy, box):
    """As by a real sbatch; without its limit the job would run for ever."""
    (box.folder / "job.sh").write_text("#!/bin/sh\n#SBATCH --tme=1h --wckey=a\ntrue\n")
    assert slurm("sbatch job.sh", 255).stderr == \
        "sbatch: job.sh:2: unrecognized option '--tme=1h'; did you mean --time?\n"
    assert "did you mean --time?" in slurm("sbatch --tme=1h job.sh", 255).stderr
    assert "did you mean --time?" in slurm("divvy submit --gpus 1 job.sh", 2).stderr


def test_variables_count_before_the_script_and_after_the_command_line(slurm, divvy, box):
    (box.folder / "job.sh").write_text("#!/bin/sh\n#SBATCH -t 9 -J mine --no-requeue\ntrue\n")
    said = "SBATCH_TIMELIMIT=5 SBATCH_GRES=gpu:2 SBATCH_PARTITION=there SBATCH_REQUEUE=1"
    for words, limit, asks in ("", 5, "2 whole GPUs"), ("-t 7 --gpus=1", 7, "1 whole GPU"):
        seen = divvy.show(int(slurm(f"{said} sbatch --parsable {words} job.sh").stdout))
        assert (seen["name"], seen["limit_us"], seen["asks"]) == ("mine", limit * 60 * 10**6, asks)
    assert "sbatch: options from the environment: SBATCH_GRES=gpu:9\n" in slurm("SBATCH_GRES=gpu:9 sbatch job.sh", 1).stderr
    done = slurm("SALLOC_GRES=gpu:1 SALLOC_JOB_NAME=ours salloc bash -c 'echo ${CUDA_VISIBLE_DEVICES:0:4} $SLURM_JOB_NAME'")
    assert re.fullmatch(f"{ONE_GPU} ours\n", done.stdout)


def test_a_script_may_say_how_it_is_submitted(slurm, box):
    (box.folder / "job.sh").write_text("#!/bin/sh\n#SBATCH --parsable -J wait -W\nexit 7\n")
    done = slurm("sbatch job.sh", 7)
    assert (done.stdout, done.stderr) == ("1\n", "")


def test_a_script_in_an_old_encoding_is_converted_as_its_refusal_says(slurm, box):
    (box.folder / "OLD").write_bytes("#!/bin/sh\necho Größe\n".encode("latin-1"))
    said = slurm("sbatch OLD", 255).stderr
    slurm(said.partition("convert it: ")[2].replace("ENCODING", "LATIN1"))
    assert slurm("sbatch -W -o log NEW; cat log").stdout.endswith("\nGröße\n")


def test_squeue_and_scancel(slurm, divvy):
    runs = submitted(slurm, "-J train --gres=gpu:1 -t 10 --wrap 'sleep 60'")
    held = submitted(slurm, "-H -J later --wrap true")
    tasks = submitted(slurm, f"--array=2-9%2 -d afterok:{held} --wrap true")
    divvy.wait_state(runs, "running")
    assert slurm("squeue --me -h -o '%i|%j|%T|%l|%D|%R|%b'").stdout.splitlines() == [
        f"{held}|later|PENDING|UNLIMITED|1|(JobHeldUser)|N/A",
        f"{tasks}_[2-9%2]|wrap|PENDING|UNLIMITED|1|(Dependency)|N/A",
        f"{runs}|train|RUNNING|10:00|1|{HOST}|gres:gpu:1"]
    assert f"{tasks}_[2-9%2] afterok:{held}\n" in slurm("squeue -h -o '%i %E'").stdout
    assert slurm("squeue").stdout.splitlines()[0] == \
        "             JOBID PARTITION     NAME     USER ST       TIME  NODES NODELIST(REASON)"
    assert len(slurm("squeue -h -r").stdout.splitlines()) == 10
    assert slurm(f"squeue -h -j {runs},{held} -t R -o %A").stdout == f"{runs}\n"
    assert slurm("squeue -h -t SUSPENDED").stdout == slurm("sacct -n -s SUSPENDED").stdout == ""
    slurm("scancel -t SUSPENDED")
    assert "nothing was cancelled" in slurm("scancel --name=$NOT_SET", 1).stderr
    slurm(f"scancel -u 4711 {held}")
    assert divvy.show(held)["state"] == "pending", "none of these meant it"
    slurm(f"scancel --me -u $(id -u) --state=PENDING {runs} {held}")
    assert divvy.show(held)["state"] == "cancelled" and divvy.show(runs)["state"] == "running"
    assert slurm(f"scancel {runs} -v").stderr == f"scancel: Terminating job {runs}\n"
    divvy.wait(runs)
    assert slurm(f"squeue -h -j {runs}").stdout == ""
    assert slurm(f"squeue -h -t all -j {runs} -O JobArrayID,StateCompact,Reason").stdout.split() == \
        [str(runs), "CA", "None"]


@pytest.mark.slow
def test_the_order_of_squeue_and_what_is_everywhere(slurm, divvy):
    runs, held, late = (submitted(slurm, words) for words in (
        "-J b -t 10 --gres=gpu:1 --wrap 'sleep 60'", "-H -J c -t 5 --wrap true", "-H -J a --wrap true"))
    divvy.wait_state(runs, "running")
    for order, jobs in ("i", (runs, held, late)), ("-i", (late, held, runs)), ("j", (late, runs, held)), \
            ("-t,l", (runs, held, late)), ("S,-i", (runs, late, held)):
        done = slurm(f"squeue -h -S {order} -o %A -p queue")
        assert (done.stdout.split(), done.stderr) == ([str(job) for job in jobs], ""), order
    assert re.match(r"\w+ \w+ \d+ [\d:]+ \d{4}\n +JOBID ", slurm("squeue -l").stdout)
    assert slurm("squeue -i 1 | grep -m 2 -c JOBID").stdout == "2\n"
    assert "by --partition" in slurm("scancel --partition=other", 1).stderr
    assert slurm(f"squeue -h -w node9,{HOST} -o %A").stdout == f"{runs}\n"
    slurm(f"scancel -w {HOST} --state=PD")
    assert len(slurm("squeue -h").stdout.splitlines()) == 3, "what waits is on no machine"
    slurm("scancel --partition=queue --state=PD")
    assert slurm("squeue -h -o %A").stdout == f"{runs}\n"


def test_what_waits_of_an_array_is_one_line(slurm, divvy):
    runs = submitted(slurm, "--gres=gpu:2 --wrap 'sleep 60'")
    divvy.wait_state(runs, "running")
    tasks = submitted(slurm, "--array=2-3,5-9%2 --gres=gpu:1 --wrap true")
    assert slurm(f"squeue -h -j {tasks} -o '%i %r'").stdout == f"{tasks}_[2-3,5-9%2] Resources\n"
    assert len(slurm(f"squeue -h -r -j {tasks}").stdout.splitlines()) == 7


@pytest.mark.root
@pytest.mark.slow
def test_an_operator_cancels_the_jobs_of_others(slurm, divvy):
    divvy.stop()
    divvy.configure("operators: daemon\n")
    divvy.start()
    held = submitted(slurm, "-H --wrap true")
    for user, state in (2, "pending"), (1, "cancelled"):  # bin and daemon
        slurm(f"setpriv --reuid={user} --regid={user} --init-groups scancel -u root", int(state == "pending"))
        assert divvy.show(held)["state"] == state


@pytest.mark.parametrize("line, status", [
    ("squeue -j 999", 1), ("scontrol show job 999", 1), ("scontrol hold 999", 1), ("scancel abc", 1),
    ("scancel 999", 0), ("sacct -j 999 -n", 0), ("squeue -u nobody9 -h", 0), ("sinfo -n nowhere -h", 0),
    ("sacct -nu ann -o 'Account%256' '|' tail -1", 1), ("scancel", 1),
    ("scancel --signal=USR1 999", 0), ("scancel --signal=NONE 1", 1),
])
@pytest.mark.slow
def test_what_is_not_there_has_slurm_s_exit_status(slurm, line, status):
    assert slurm(line, status).stdout == ""


@pytest.mark.slow
def test_sacct_tells_how_jobs_ended(slurm, divvy):
    jobs = [submitted(slurm, f"-J {name} {words}") for name, words in
            (("fine", "--wrap true"), ("broken", "--wrap 'exit 3'"), ("killed", "--wrap 'kill -9 $$'"),
             ("long", "-t 0:01 --wrap 'sleep 60'"), ("never", "-H --wrap true"))]
    slurm(f"scancel {jobs[4]}")
    for job in jobs:
        divvy.wait(job)
    rows = slurm("sacct -X -P -o JobName,State,ExitCode,NodeList").stdout.splitlines()
    uid = slurm("id -u").stdout.strip()
    assert rows == ["JobName|State|ExitCode|NodeList", f"fine|COMPLETED|0:0|{HOST}", f"broken|FAILED|3:0|{HOST}",
                    f"killed|FAILED|0:9|{HOST}", f"long|TIMEOUT|0:0|{HOST}",
                    f"never|CANCELLED by {uid}|0:0|None assigned"]
    assert slurm(f"sacct -n -P --name=broken -S now-1hour -E now -o jobid,state%20 -j {jobs[1]}").stdout == \
        f"{jobs[1]}|FAILED\n{jobs[1]}.batch|FAILED\n"
    assert slurm("sacct -X -n -P -s TO,F -o JobName").stdout.split() == ["broken", "killed", "long"]


def test_sacct_knows_the_cpus_of_a_job_that_had_a_share_of_them(slurm, divvy):
    divvy.stop()
    divvy.configure("node: {cpus: 16}\nmode_hold: 0s\n")
    divvy.start()
    job = submitted(slurm, "--gres=gpu:1 --wrap 'sleep 60'")
    divvy.wait_state(job, "running")
    require("cpu controller")
    assert divvy.show(job)["cpu_weight_milli"] == 8000
    assert slurm(f"squeue -h -j {job} -o %C").stdout == "8\n"
    slurm(f"scancel {job}")
    divvy.wait(job)
    assert slurm(f"sacct -X -n -P -j {job} -o AllocCPUS").stdout == "8\n"


def test_who_cancelled_stands_there_before_the_job_is_gone(slurm, divvy, box):
    job = submitted(slurm, "-o log --wrap 'trap \"\" TERM; echo up; sleep 60 & wait; sleep 60'")
    until(lambda: (box.folder / "log").exists() and (box.folder / "log").read_text(), "it ignores TERM")
    slurm(f"scancel {job}")
    assert slurm(f"sacct -X -n -P -j {job} -o State; squeue -h -j {job} -o %T").stdout.split("\n")[:2] == [
        f"CANCELLED by {slurm('id -u').stdout.strip()}", "COMPLETING"]


@pytest.mark.slow
def test_scontrol_shows_and_changes_jobs(slurm, divvy, box):
    job = submitted(slurm, "-J train --wrap 'echo $SLURM_RESTART_COUNT; sleep 60'")
    divvy.wait_state(job, "running")
    words = dict(word.split("=", 1) for word in slurm(f"scontrol show job -o {job}").stdout.split())
    assert {key: words[key] for key in ("JobId", "JobName", "JobState", "NumNodes", "TimeLimit", "WorkDir")} == {
        "JobId": str(job), "JobName": "train", "JobState": "RUNNING", "NumNodes": "1", "TimeLimit": "UNLIMITED",
        "WorkDir": str(box.folder)}
    assert words["GroupId"] == slurm("echo $(id -gn)'('$(id -g)')'").stdout.strip()
    assert words["Command"] == "(null)"
    assert words["StdOut"] == f"{box.folder}/slurm-{job}.out"
    slurm(f"scontrol requeue {job}")
    until(lambda: (box.folder / f"slurm-{job}.out").read_text().split()[-1:] == ["1"], "it begins again")
    held = submitted(slurm, "-H --wrap true")
    slurm(f"scontrol release {held}")
    assert divvy.wait(held)["state"] == "completed"
    assert slurm("scontrol update JobId=1 Gres=", 1).stderr.startswith("scontrol: error: --gpus: 'none' is not")
    assert slurm(f"scontrol show jobid {held}").stdout.startswith(f"JobId={held} ")
    assert slurm("scontrol show res").stdout == "No reservations in the system\n"
    assert "  = 300 sec" in slurm("scontrol show config | grep MinJobAge").stdout
    assert slurm("scontrol show hostnames 'gpu[01-03,7]'").stdout.split() == ["gpu01", "gpu02", "gpu03", "gpu7"]
    assert slurm("scontrol show hostlist node1,node2,node3,node7").stdout == "node[1-3,7]\n"


@pytest.mark.slow
def test_a_job_is_put_back_and_held(slurm, divvy):
    job = submitted(slurm, "-J train --wrap 'sleep 60'")
    divvy.wait_state(job, "running")
    slurm(f"scontrol requeuehold jobid={job}")
    divvy.wait_state(job, "pending")
    assert slurm(f"squeue -h -j {job} -o %r").stdout == "JobHeldUser\n"
    slurm("scontrol release jobname=other; scontrol update job 1 timelimit=9")
    assert slurm(f"squeue -h -j {job} -o '%r %l'").stdout == "JobHeldUser 9:00\n"
    slurm("scontrol release JobName=train")
    divvy.wait_state(job, "running")
    slurm(f"scontrol hold {job}")
    assert slurm(f"squeue -h -j {job} -o %T").stdout == "RUNNING\n"
    tasks = submitted(slurm, f"-J many -d afterok:{job} --array=1-3 --wrap true")
    slurm("scontrol hold jobname=many")
    assert slurm(f"squeue -h -j {tasks} -o %r").stdout == "JobHeldUser\n"
    assert "no pending job named nobody" in slurm("scontrol hold jobname=nobody", 1).stderr
    assert "\nsleep 60\n" in slurm(f"sacct -B -j {job}").stdout


@pytest.mark.root
@pytest.mark.slow
def test_scontrol_writes_a_script_and_refuses_what_cannot_be(slurm, box):
    (box.folder / "job.sh").write_text("#!/bin/sh\ntrue\n")
    job = submitted(slurm, "-H job.sh")
    assert slurm(f"scontrol write batch_script {job} -").stdout == "#!/bin/sh\ntrue\n"
    assert slurm(f"scontrol write batch_script {job}").stdout == f"batch script for job {job} written to slurm-{job}.sh\n"
    assert slurm(f"scontrol write batch_script {job} copy.sh; cmp copy.sh slurm-{job}.sh; ls -l copy.sh").stdout
    assert "belongs to" in slurm(f"setpriv --reuid=2 --regid=2 --clear-groups scontrol write batch_script {job} -", 1).stderr
    assert "Invalid job id specified" in slurm("scontrol write batch_script 999", 1).stderr
    command = slurm("divvy submit --hold true").stdout.split()[0].strip("#")
    assert f"divvy show {command}" in slurm(f"scontrol write batch_script {command}", 1).stderr


@pytest.mark.root
@pytest.mark.slow
def test_scontrol_shows_the_files_of_an_array_and_whose_it_is(slurm, divvy, box):
    tasks = submitted(slurm, "-H --array=1-3%2 -o log-%a -e err-%a --wrap true")
    said = slurm(f"scontrol show job {tasks}; scontrol show jobs").stdout
    assert said.count(f"StdOut={box.folder}/log-1\n") == said.count(" ArrayTaskId=1-3%2 ") == 2
    assert said.count(f"StdErr={box.folder}/err-1\n") == 2
    assert f"errors      {box.folder}/err-1\n" in slurm(f"divvy show {tasks}_1").stdout
    assert slurm(f"squeue -h -j {tasks} -O StdOut:300").stdout.split() == [f"{box.folder}/log-{i}" for i in (1, 2, 3)]
    job = submitted(lambda line: slurm(f"setpriv --reuid=2 --regid=2 --init-groups {line}"),
                    "-H -D / -o /dev/null --wrap true")
    assert " GroupId=bin(2) " in slurm(f"scontrol show job {job}").stdout


class Between(socketserver.ThreadingMixIn, socketserver.UnixStreamServer):
    """A root whose divvyd is that of another root, and what it was asked."""
    daemon_threads = True

    def __init__(self, root, theirs):
        (root / "run/divvy").mkdir(parents=True)
        self.theirs, self.asked = str(theirs / "run/divvy/divvyd.sock"), []
        super().__init__(str(root / "run/divvy/divvyd.sock"), Passing)
        threading.Thread(target=self.serve_forever, daemon=True).start()


class Passing(socketserver.BaseRequestHandler):
    def handle(self):
        with socket.socket(socket.AF_UNIX) as theirs:
            theirs.connect(self.server.theirs)
            threading.Thread(target=self.copy, args=(theirs, self.request), daemon=True).start()
            self.copy(self.request, theirs, self.server.asked)

    @staticmethod
    def copy(source, to, seen=None):
        with contextlib.suppress(OSError):  # the other one has closed both
            while data := source.recv(65536):
                if seen is not None:
                    seen += re.findall(r"^(?:GET|POST) (\S+)", data.decode(), re.MULTILINE)
                to.sendall(data)


def test_a_folder_can_be_called_anything(slurm):
    """Whoever lists the jobs of others has one line for each, and a terminal that nobody else writes to."""
    slurm(r"mkdir $'a\nb\e[31m'; sbatch -H -D $'a\nb\e[31m' --wrap true")
    for line, count in ("squeue -h -o %Z", 1), ("squeue -h -O WorkDir,StdOut:300", 1), ("sacct -n -P -o WorkDir", 1), \
            ("scontrol show job -o 1", 1):
        said = slurm(line).stdout
        assert "\33" not in said and said.count("\n") == count, said
    assert json.loads(slurm("squeue --json").stdout)["jobs"][0]["current_working_directory"].endswith("/a\nb\33[31m")


@pytest.mark.slow
def test_a_list_with_folders_is_one_question(slurm, divvy, box):
    """And not one for each job: a long queue would take half a minute."""
    (box.folder / "job.sh").write_text("#!/bin/sh\ntrue\n")
    held = [submitted(slurm, "-H -J held job.sh 7") for _ in range(3)]
    tasks = submitted(slurm, "-H --array=1-9 --wrap true")
    ended = [submitted(slurm, f"-c {cpus} -W --wrap true") for cpus in (1, 2)]
    with Between(box.folder / "between", divvy.root) as server:
        def call(line, questions=1):
            server.asked.clear()
            said = slurm(f"DIVVY_ROOT={box.folder}/between {line}").stdout
            assert len(server.asked) == questions, server.asked
            return said.splitlines()
        assert call("squeue -h -o '%i %Z %o'") == [
            *(f"{i} {box.folder} {box.folder}/job.sh" for i in held), f"{tasks}_[1-9] {box.folder} (null)"]
        assert len(call("squeue -h -O WorkDir,StdOut")) == 12
        assert sum(line == f"   WorkDir={box.folder}" for line in call("scontrol show job")) == 4
        assert call("sacct -X -n -P -o JobID,AllocCPUS,WorkDir", 2)[-2:] == [
            f"{job} {cpus} {box.folder}".replace(" ", "|") for job, cpus in zip(ended, (1, 2))]
        assert call(f"scancel {held[0]},{held[1]} {tasks}_1 {tasks}_[2-9]") == []
        assert call("squeue -h -o %i") == [str(held[2])]
        assert submitted(slurm, "-H --array=1-2000 --wrap true")
        assert call("scancel --me -t PD", 2) == call("squeue -h") == [], "not one by one"
        server.shutdown()


@pytest.mark.slow
def test_long_commands_take_several_pages(slurm, divvy, box):
    (box.folder / "jobs").write_text("".join(f"true {i} {'x' * 120000}\n" for i in range(20)))
    slurm("divvy submit --hold --batch jobs")
    ended = [submitted(slurm, "-W --wrap true") for _ in range(2)]
    ask = f"curl -s --unix-socket {divvy.root}/run/divvy/divvyd.sock 'http://divvy/v1/jobs?details=true&state=all&after="
    after, seen, pages = 0, [], 0
    while after is not None:
        page = json.loads(slurm(f"{ask}{after}'").stdout)
        seen += [job["argv"][1] if job["id"] not in ended else job["id"] for job in page["jobs"]]
        after, pages = page["next"], pages + 1
    assert seen == [*map(str, range(20)), *ended] and pages == 3
    assert len(slurm("squeue -h -o %Z").stdout.splitlines()) == 20
    slurm(f"divvy submit --hold --array 1-100 true {'x' * 120000}")  # each task tells it
    page = json.loads(slurm(f"{ask}{max(ended)}'").stdout)
    assert 1 < len(page["jobs"]) < 100 and page["next"] == page["jobs"][-1]["id"]


@pytest.mark.root
@pytest.mark.slow
def test_a_list_with_details_shows_each_what_he_may_see(slurm, divvy):
    job = submitted(slurm, "-H --mem=1G --wrap true")
    ended = submitted(slurm, "-W --mem=1G --wrap true")
    ask = f"curl -s --unix-socket {divvy.root}/run/divvy/divvyd.sock 'http://divvy/v1/jobs"
    alone = {i: json.loads(slurm(f"{ask}/{i}'").stdout) for i in (job, ended)}
    theirs, = json.loads(slurm(f"{ask}?details=true'").stdout)["jobs"]
    assert theirs.pop("script") is None and alone[job].pop("script")
    assert theirs == alone[job]
    assert [i["argv"] for i in json.loads(slurm(f"{ask}?details=true&state=all'").stdout)["jobs"]] == [
        alone[i]["argv"] for i in (job, ended)]
    for i in json.loads(slurm(f"setpriv --reuid=2 --regid=2 --clear-groups {ask}?details=true&state=all'").stdout)["jobs"]:
        assert i["mem_bytes"] == 2**30 and not {"argv", "cwd", "output"} & i.keys()
    assert "details must be true or false" in slurm(f"{ask}?details=1'").stdout


@pytest.mark.slow
def test_json_for_programs(slurm, divvy, box):
    runs = submitted(slurm, "-J train --gres=gpu:1 -t 10 --wrap 'sleep 60'")
    tasks = submitted(slurm, "-H --array=1-4%2 --wrap true")
    failed = int(slurm("sbatch --parsable -W --wrap 'exit 3'", 3).stdout)
    divvy.wait_state(runs, "running")
    jobs = json.loads(slurm("squeue --json --me").stdout)["jobs"]
    assert [(j["job_id"], j["job_state"], j["array_task_string"], j["time_limit"], j["gres_detail"]) for j in jobs] == [
        (runs, "RUNNING", "", 10, ["gpu:1(IDX:0)"]), (tasks, "PENDING", "1-4%2", None, [])]
    assert jobs[0]["standard_output"] == f"{box.folder}/slurm-{runs}.out"
    node, = json.loads(slurm("sinfo --json").stdout)["nodes"]
    assert (node["name"], node["state"], node["gres_used"]) == (HOST, "mixed", "gpu:a100:1")
    answer = json.loads(slurm(f"sacct --json -j {failed}").stdout)
    job, = answer["jobs"]
    assert answer["errors"] == [] and job["state"]["current"] == "FAILED"
    assert job["exit_code"] == {"status": "ERROR", "return_code": 3} and job["steps"][0]["step"]["name"] == "batch"
    assert json.loads(slurm("squeue --json -u nobody9").stdout)["jobs"] == []
    last = submitted(slurm, "-H --wrap true")
    by_number = "".join(f"{job}\n" for job in (runs, *range(tasks, tasks + 4), failed, last))
    assert slurm("sacct -X -n -P -o JobIDRaw").stdout == slurm("squeue -h -r -t all -S i -o %A").stdout == by_number


def test_srun_enters_a_job_that_runs(slurm, divvy):
    job = submitted(slurm, "--gres=gpu:1 -o /dev/null --wrap 'sleep 60'")
    divvy.wait_state(job, "running")
    inside = "bash -c 'echo $SLURM_JOB_ID ${CUDA_VISIBLE_DEVICES:0:4}; exit 3'"
    assert re.fullmatch(f"{job} {ONE_GPU}\n", slurm(f"srun --jobid={job} --overlap {inside}", 3).stdout)
    assert slurm(f"srun --jobid {job} true").stderr == ""
    assert slurm("srun --jobid=999 true", 125).stderr


def test_a_job_puts_itself_back_and_learns_that_it_worked(slurm, divvy, box):
    """What is told to end must live until it has its answer: programs compare the status."""
    (box.folder / "job.sh").write_text(
        "#!/bin/bash\ntrap : TERM\n[ -n \"$SLURM_RESTART_COUNT\" ] || "
        "{ scontrol requeue $SLURM_JOB_ID; echo asked $?; exit 1; }\necho again\n")
    job = submitted(slurm, "--open-mode=append -o log job.sh")
    assert divvy.wait(job)["state"] == "completed"
    lines = (box.folder / "log").read_text().splitlines()
    assert [line for line in lines if not line.startswith("divvy: ")] == ["asked 0", "again"]


@pytest.mark.slow
def test_srun_keeps_the_output_of_a_requeued_job_that_appends(slurm, divvy, box):
    """submitit gives --open-mode only to sbatch."""
    (box.folder / "job.sh").write_text(
        "#!/bin/bash\nsrun -o kept echo run\nsrun --open-mode=truncate -o last echo run\n"
        "[ -n \"$SLURM_RESTART_COUNT\" ] || scontrol requeue $SLURM_JOB_ID\n")
    assert divvy.wait(submitted(slurm, "--open-mode=append job.sh"))["state"] == "completed"
    assert (box.folder / "kept").read_text() == "run\nrun\n"
    assert (box.folder / "last").read_text() == "run\n"


def test_what_nextflow_asks(slurm, divvy, box):
    (box.folder / ".command.run").write_text(
        "#!/bin/bash\n#SBATCH -J nf-align_(1)\n#SBATCH -o .command.log\n#SBATCH --no-requeue\n"
        "#SBATCH --signal B:USR2@30\n#SBATCH -c 1\n#SBATCH --mem 200M\nsleep 60\n")
    job = re.fullmatch(r"Submitted batch job (\d+)\n", slurm("sbatch .command.run").stdout)[1]
    divvy.wait_state(job, "running")
    assert slurm("squeue --noheader -o '%i %t' -t all -u $(id -un)").stdout == f"{job} R\n"
    slurm(f"scancel {job}")
    divvy.wait(job)
    assert slurm("squeue --noheader -o '%i %t' -t all -u $(id -un)").stdout == f"{job} CA\n"


def test_who_does_not_exist_has_no_jobs(slurm):
    done = slurm("squeue -u nobody9")
    assert len(done.stdout.splitlines()) == 1 and done.stderr == "squeue: error: Invalid user: nobody9\n"


def test_what_batchspawner_asks(slurm, divvy):
    job = slurm("sbatch --parsable <<'E'\n#!/bin/bash\n#SBATCH --output=hub_%j.log --job-name=spawner-jupyterhub\n"
                "#SBATCH --chdir=. --export=PATH,HOME --get-user-env=L --gres=gpu:1\nsleep 60\nE").stdout.strip()
    divvy.wait_state(job, "running")
    state, host = re.fullmatch(r"(\w+)\s+((?:[\w_-]+\.?)+)", slurm(f"squeue -h -j {job} -o '%T %B'").stdout.strip()).groups()
    assert (state, host) == ("RUNNING", HOST)
    slurm(f"scancel {job}")


def test_sinfo(slurm):
    assert slurm("sinfo -a -o '%P %G %l %p'").stdout == "PARTITION GRES TIMELIMIT PRIO_TIER\nqueue* gpu:a100:2 infinite 1\n"
    assert slurm("sinfo").stdout.splitlines() == [
        "PARTITION AVAIL  TIMELIMIT  NODES  STATE NODELIST", f"queue*       up   infinite      1   idle {HOST}"]
    assert slurm(f"sinfo -h -t MIX,IDLE -n 'node[1-3],{HOST}' -o %N").stdout == f"{HOST}\n"


def test_the_partition_has_the_time_limits_of_the_server(slurm, divvy):
    assert re.findall(r"(?:Default|Max)Time=(\S+)", slurm("scontrol show partition").stdout) == ["NONE", "UNLIMITED"]
    divvy.configure("mode_hold: 0s\ndefault_time: 1h\nmax_time: 7d\n")
    divvy.run("reload")
    assert slurm("sinfo -h -o '%L %l'").stdout == "1:00:00 7-00:00:00\n"
    assert re.findall(r"(?:Default|Max)Time=(\S+)", slurm("scontrol show partition").stdout) == ["01:00:00", "7-00:00:00"]


def test_sinfo_lists_a_type_with_several_models_once(box):
    box.machine.up("a100-80gb:1", "l40s:1", "a100-40gb:1")
    box.divvy.configure("cards: {default: {pool: queue}}\n")
    env = box.divvy.start().env
    assert run(harness.PROGRAMS / "srun/sinfo", "-h", "-o", "%G", env=env).stdout == "gpu:a100:2,gpu:l40s:1\n"


@pytest.mark.slow
@pytest.mark.parametrize("submit, prefix", [("sbatch --parsable", "slurm"), ("divvy submit", "divvy")])
def test_a_percent_sign_in_the_directory_is_not_a_specifier(slurm, box, submit, prefix):
    directory = box.folder / "10%a%j%%"
    directory.mkdir()
    (directory / "job.sh").write_text("#!/bin/sh\necho here\n")
    job = int(slurm(f"cd '{directory}' && {submit} --wait job.sh").stdout)
    assert (directory / f"{prefix}-{job}.out").read_text() == slurm(f"divvy logs {job}").stdout == "here\n"


def test_a_job_does_not_pass_its_identity_to_the_jobs_that_it_submits(slurm, box):
    slurm("sbatch --wait --array=7 --gres=gpu:1 --wrap 'export MINE=kept; divvy submit --wait -o all -- env;"
          " divvy submit --wait -o named --env all,DIVVY_ARRAY_INDEX -- env'")
    for name, inherited in ("all", []), ("named", ["DIVVY_ARRAY_INDEX=7"]):
        variables = (box.folder / name).read_text().splitlines()
        assert [one for one in variables if one.startswith(("SLURM", "DIVVY_ARRAY_", "DIVVY_SRUN_"))] == inherited
        assert "MINE=kept" in variables


def test_srun_and_salloc_outside_of_a_job(slurm):
    done = slurm("srun --gres=gpu:1 -t 1 bash -c 'echo ${CUDA_VISIBLE_DEVICES:0:4}; exit 5'", 5)
    assert re.fullmatch(f"{ONE_GPU}\n", done.stdout)
    assert done.stderr == f"srun: error: {HOST}: task 0: Exited with exit code 5\n"
    assert sorted(slurm("srun -n 2 -l hostname").stdout.splitlines()) == [f"0: {HOST}", f"1: {HOST}"]
    assert slurm("srun --pty /bin/sh -c 'echo $SLURM_NTASKS $SLURM_JOB_NAME'").stdout == "1 sh\n"
    assert slurm("srun -J mine sh -c 'echo $SLURM_JOB_NAME'").stdout == "mine\n"
    done = slurm("salloc -n 2 --gpus=1 srun sh -c 'echo $SLURM_PROCID'")
    assert sorted(done.stdout.split()) == ["0", "1"]
    assert re.search(r"salloc: Granted job allocation \d+\n", done.stderr)
    assert slurm("srun --version").stdout.split()[:2] == slurm("squeue --version").stdout.split()[:2] == ["slurm", "22.05.8"]
    assert slurm("srun -W 30 --cpu_bind=cores --wait=9 --x11 sh -c 'srun --cpu_bind none echo $1' - in").stdout == "in\n"
    assert "sbatch --test-only" in slurm("srun --test-only true", 1).stderr
    assert "srun --jobid=" in slurm("salloc --no-shell", 1).stderr
    assert slurm("srun", 125).stdout == "" and "nosuch" in slurm("srun --nosuch true", 1).stderr


def test_accounts_as_programs_ask_for_them(slurm, divvy):
    me = slurm("id -un").stdout.strip()
    divvy.stop()
    divvy.configure(f"mode_hold: 0s\naccounts:\n  nlp: {{share: 2, users: [{me}]}}\n  vision: {{users: [{me}]}}\n")
    divvy.start()
    assert slurm(f"sacctmgr -n -s list user {me} format=account%256").stdout.split() == ["nlp", "vision"]
    assert slurm("sacctmgr -n -P show account format=Account,Share").stdout == "nlp|2\nvision|1\n"
    done = slurm("sacct -X --parsable2 --clusters all --noheader --format=JobIdRaw,State --starttime "
                 "2026-12-22T02:00 --endtime now --name none")
    assert done.stdout == ""
    assert slurm("sshare").stdout.splitlines()[0].split() == [
        "Account", "User", "RawShares", "NormShares", "RawUsage", "EffectvUsage", "FairShare"]
    assert "divvy.yaml" in slurm("sacctmgr -i add account games", 1).stderr
