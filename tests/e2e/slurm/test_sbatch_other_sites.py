"""Job scripts that were written for another Slurm site."""
import json

import harness
from terminal import Terminal


def slurm(box, name, *words):
    return harness.run(harness.PROGRAMS / "srun" / name, *words, env=box.divvy.env, cwd=box.folder, check=False)


def sbatch(box, header, *words):
    (box.folder / "job.sh").write_text(f"#!/bin/sh\n#SBATCH {header}\ndivvy-probe\n")
    return slurm(box, "sbatch", "--parsable", *words, "job.sh")


def test_names_of_another_site_are_noted_and_ignored(box, divvy):
    done = sbatch(box, "-A abc@v100 --qos=gpu_long --hwctrs likwid --gpu_cmode=shared --gres=gpu:1")
    assert done.stderr == ""
    terminal = Terminal(divvy, "-o", "/dev/null", box.folder / "job.sh", program=[harness.PROGRAMS / "srun/sbatch"])
    assert terminal.end() == 0
    for note in ("--account=abc@v100 is ignored", "--qos=gpu_long is ignored: this server has no QOS", "--hwctrs",
                 "--gpu_cmode"):
        assert note in " ".join(terminal.seen.split())
    job = divvy.wait(int(done.stdout))
    assert (job["state"], job["account"], job["qos"]) == ("completed", job["user"], "normal")
    assert slurm(box, "srun", "-A", "abc", "--gpus=1", "divvy-probe").returncode == 0
    assert "no account 'abc'" in divvy.run("submit", "-A", "abc", "--", "true", check=False).stderr
    assert sbatch(box, "--gpu_cmode=shared").returncode == 255  # it may have been the request for a GPU


def test_configured_accounts_and_classes_are_enforced(box, machine):
    box.divvy.configure("accounts: {lab: {users: ['*']}}\nqos: {spot: {preempt: requeue}}\n")
    box.divvy.start()
    for header, reason in (("-A abc", "no account 'abc'"), ("-q long", "no QOS 'long'")):
        done = sbatch(box, header)
        assert done.returncode == 1 and reason in done.stderr


def test_the_advice_for_an_absent_gpu_type_works(box, divvy):
    for header, advice in (("--gres=gpu:v100:2", "--gpus=2"), ("-n2 --gpus-per-task=p100:1", "--gpus=2"),
                           ("--gpus-per-node=1g.6gb:1", "--gpus=1")):
        done = sbatch(box, header)
        assert done.returncode == 1 and f"{advice} on the command line" in done.stderr
        assert divvy.wait(int(sbatch(box, header, advice).stdout))["state"] == "completed"


def test_the_number_of_tasks_is_shown_after_a_restart(box, divvy):
    job = sbatch(box, "-n4 --begin=now+1hour").stdout.strip()
    divvy.kill()
    divvy.start()
    assert " NumTasks=4 CPUs/Task=1 " in slurm(box, "scontrol", "show", "job", job).stdout
    assert slurm(box, "squeue", "-h", "-O", "NumTasks").stdout.split() == ["4"]
    assert json.loads(slurm(box, "squeue", "--json").stdout)["jobs"][0]["tasks"] == 4
