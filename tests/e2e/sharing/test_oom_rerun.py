"""With oom_rerun, a batch job that soon runs out of memory in its share runs once more on a whole GPU."""
import re
import sys
from pathlib import Path

import pytest

from growing_jobs import GIB, SharedGpu
from harness import until

ON = "oom_rerun: on\n"
ANNA = 23471
PROGRAM = (sys.executable, Path(__file__).with_name("pool_program.py"))
NOTICE = "started again on a whole GPU. Next time, request a larger --gpu-mem"
SHARE = ("--gpu-mem", "7G")


def submit_failing(divvy, *options, error="CUDA out of memory", first=":"):
    """It fails in a share, and completes on a whole GPU."""
    script = f'{first}; [ -z "$DIVVY_GPU_MEM_BYTES" ] || {{ echo "{error}"; exit 1; }}'
    return divvy.submit(*options, "--", "sh", "-c", script)


def start_personal_queue(box, setting=""):
    box.machine.up("rtx4090")
    box.divvy.run("start")
    file = box.divvy.root / "etc/divvy/divvy.yaml"
    file.write_text(file.read_text() + setting)
    box.divvy.run("reload")


def outcome(divvy, job):
    shown = divvy.wait(job)
    return shown["state"], shown["attempt"]


def await_requeue(gpu, job):
    gpu.until(lambda: (shown := gpu.divvy.show(job))["state"] == "pending" and shown["attempt"], "it waits for its rerun")


def test_without_the_setting_a_job_fails_and_nothing_uses_its_first_model(box):
    assert "oom_rerun" not in box.divvy.run("setup", "--share", "--print-config").stdout
    start_personal_queue(box)
    job = submit_failing(box.divvy, *SHARE, "--hold", first="echo run >>runs")
    dependent = box.divvy.submit("-d", f"afterok:{job}", "--", "true")
    box.divvy.run("release", job)
    assert f"divvy submit --again {job} --gpus 1" in box.divvy.run("wait", job, check=False).stderr
    assert outcome(box.divvy, job) == ("failed", 1) and outcome(box.divvy, dependent) == ("cancelled", 0)


@pytest.mark.unsanitized
def test_jax_completes_and_keeps_its_request_and_first_log(box):
    start_personal_queue(box, ON)
    job = box.divvy.submit(*SHARE, "--output", box.folder / "out", "--", *PROGRAM, "jax")
    assert NOTICE in box.divvy.run("wait", job).stderr
    error, notice, result = (box.folder / "out").read_text().splitlines()
    assert "RESOURCE_EXHAUSTED" in error and NOTICE in notice and "files remain" in notice and result == "finished"
    assert box.divvy.show(job)["request"]["mem_bytes"] == 7 * GIB


@pytest.mark.slow
@pytest.mark.unsanitized
def test_vllm_tasks_that_count_each_others_weights_complete(box):
    start_personal_queue(box, ON)
    first = box.divvy.submit(*SHARE, "--array", "1-3", "--", *PROGRAM, "vllm")
    assert [outcome(box.divvy, first + i) for i in range(3)] == [("completed", 2)] * 3


@pytest.mark.slow
@pytest.mark.root
@pytest.mark.unsanitized
def test_a_job_that_is_killed_for_its_pool_completes_after_its_neighbor(box):
    gpu = SharedGpu(box, "polling", config=ON + "soft_defaults: on\n")
    other = gpu.divvy.submit("--gpu-mem", "16G", "--output", "/dev/null", "--", "sleep", "600", user=ANNA)
    job = gpu.divvy.submit(*SHARE, "--", *PROGRAM, "tensorflow")
    until(lambda: list(box.folder.glob("training.*")), "it has its pool")
    until(lambda: gpu.advance(2) or gpu.divvy.show(job)["state"] != "running", "it is killed")
    await_requeue(gpu, job)
    assert "with a limit of 7.0 GiB); it will run again\n" in gpu.divvy.run("logs", job).stdout
    assert gpu.divvy.show(other)["state"] == "running"
    gpu.divvy.run("cancel", other)
    assert outcome(gpu.divvy, job) == ("completed", 2)


@pytest.mark.slow
@pytest.mark.unsanitized
@pytest.mark.parametrize("options, attempts", [(["--no-requeue"], 1), (["--exact", "--retries=1"], 2)])
def test_the_stop_line_announces_only_a_rerun_that_follows(box, options, attempts):
    gpu = SharedGpu(box, "polling", config=ON)
    job = gpu.divvy.submit(*SHARE, *options, "--", "sh", "-c", 'rm -f training.*; exec "$@"', "sh", *PROGRAM, "tensorflow")
    until(lambda: gpu.advance(2) or gpu.divvy.show(job)["state"] == "oom", "its last attempt is killed")
    endings = re.findall(r"this job was killed: .*; (.*)", gpu.divvy.run("logs", job).stdout)
    assert endings == ["it will run again"] * (attempts - 1) + ["request more with --gpu-mem"]


@pytest.mark.slow
def test_a_waiting_rerun_survives_a_restart_and_yields_to_a_new_request(box):
    gpu = SharedGpu(box, "polling", config=ON)
    neighbor = gpu.start("--gpu-mem", "4G")
    changed = submit_failing(gpu.divvy, *SHARE, first='[ "$DIVVY_GPU_MEM_BYTES" -gt 8000000000 ] && exit')
    await_requeue(gpu, changed)
    assert "CUDA out of memory" in gpu.divvy.run("logs", changed).stdout
    assert "1 whole card" in gpu.divvy.run("why", changed).stdout
    gpu.divvy.run("change", changed, "--gpu-mem", "21G")
    assert "whole" not in gpu.divvy.run("why", changed).stdout
    gpu.divvy.run("change", changed, "--gpu-mem", "9G")
    assert outcome(gpu.divvy, changed) == ("completed", 2)
    job = submit_failing(gpu.divvy, "--gpus", "0.5", error="AssertionError: Error in memory profiling.")
    await_requeue(gpu, job)
    gpu.divvy.run("change", job, "--name", "renamed")
    gpu.restart()
    gpu.divvy.run("cancel", neighbor.id)
    assert outcome(gpu.divvy, job) == ("completed", 2)


@pytest.mark.slow
def test_errors_that_do_not_say_out_of_memory_cause_it_too(box):
    divvy = SharedGpu(box, "polling", config=ON).divvy
    for error in ("RuntimeError: No executable batch size found, reached zero.",
                  "ValueError: Some modules are dispatched on the CPU or the disk.",
                  "Failed to allocate memory for requested buffer of size 8388608000",
                  "InternalError: Dst tensor is not initialized.",
                  "RuntimeError: Not enough memory. Please try to increase --mem-fraction-static.",
                  r"Try increasing \`gpu_memory_utilization\` or decreasing \`max_model_len\`"):
        assert outcome(divvy, submit_failing(divvy, *SHARE, error=error)) == ("completed", 2), error


def test_options_and_other_errors_prevent_it_and_it_happens_once(box):
    divvy = SharedGpu(box, "polling", config=ON).divvy
    jobs = [submit_failing(divvy, *SHARE, option) for option in ("--no-requeue", "--gpu-mem-max=7G", "--exact")]
    jobs.append(submit_failing(divvy, *SHARE, error="KeyError"))
    assert [outcome(divvy, job) for job in jobs] == [("failed", 1)] * 4
    assert outcome(divvy, submit_failing(divvy, *SHARE, first="echo CUDA out of memory; exit 1")) == ("failed", 2)


@pytest.mark.slow
@pytest.mark.parametrize("mechanism, config", [("polling", "soft_defaults: on\n"), ("shim", ON), ("driver", ON),
                                               ("polling", ON + "user_limits: {memory: 0.5}\n")])
def test_the_server_can_prevent_it(box, mechanism, config):
    divvy = SharedGpu(box, mechanism, config=config).divvy
    assert outcome(divvy, submit_failing(divvy, *SHARE)) == ("failed", 1)


@pytest.mark.slow
@pytest.mark.parametrize("minutes, expected", [(12, ("completed", 2)), (15, ("failed", 1))])
def test_only_an_early_failure_is_rerun(box, minutes, expected):
    gpu = SharedGpu(box, "polling", config=ON)
    job = submit_failing(gpu.divvy, *SHARE, first="until [ -e go ]; do sleep 0.05; done")
    gpu.divvy.wait_state(job, "running")
    gpu.divvy.kill()
    (box.folder / "go").touch()
    record, = until(lambda: list(gpu.divvy.root.rglob(f"{job}.1/exit")), "it has failed")
    record.write_text(re.sub(r'("ended_boot_us": ?)(\d+)', lambda m: m[1] + str(int(m[2]) + minutes * 60 * 10 ** 6),
                             record.read_text()))  # the supervisor's clock cannot be moved
    gpu.clock.move(3600)
    gpu.divvy.start()
    assert outcome(gpu.divvy, job) == expected


@pytest.mark.slow
def test_an_mps_job_runs_again_without_mps(box):
    divvy = SharedGpu(box, "polling", config=ON).divvy
    job = submit_failing(divvy, *SHARE, "--mps", first='echo $(test -d "$CUDA_MPS_PIPE_DIRECTORY" && echo MPS) >>runs')
    assert outcome(divvy, job) == ("completed", 2)
    assert (box.folder / "runs").read_text().splitlines() == ["MPS", ""]
