"""Pauses of the programs that are hardest for the driver. Divvy must refuse those that it could lose."""

import concurrent.futures
import statistics
import time

import pytest

import harness
from gpu_site import GIB, PATIENCE, PHYSICAL, figure, printed, program
from paused_jobs import SHARE, Recorder, start_server

pytestmark = [pytest.mark.root, pytest.mark.slow]
KIND = "exact-small" if PHYSICAL else "spin-filler"
LONG_PAUSE_SECONDS = 150 if PHYSICAL else 0


def probe(user, name, *options, probe_options=()):
    """Returns a job that checks its GPU memory, and the file that ends it."""
    hold = 'until [ -e "$0" ]; do sleep 0.1; done | divvy-probe --pattern --until-eof "$@"'
    script = f'exec 3>"$0.pid"; {hold} & echo $! >&3; wait $!'
    job = user.submit("--name", name, *options, "--", "sh", "-c", script, name, *probe_options)
    user.divvy.wait_state(job, "running", patience=PATIENCE)
    harness.until(lambda: "ready" in user.output(job), f"{name} has its memory", PATIENCE)
    return job, user.home / name


def stays(recorder, cause):
    recorder.wait_more()
    reason = recorder.pause()
    assert "it keeps its resources" in reason
    assert cause in reason
    recorder.resume()
    recorder.wait_more()
    figure(f"{recorder.file.name}: {reason.partition('because ')[2]}")
    return recorder.finish()


def shared_memory_stays(user, way):
    numbers = stays(Recorder(user, f"shared-by-{way}", way, runs="sharers"), "memory")
    assert numbers == [str(number + 1) for number in range(len(numbers))]


def mps_stays(user):
    stays(Recorder(user, "mps", KIND, "--mps"), "it uses MPS")


def managed_memory_stays(user):
    job, end = probe(user, "managed", *SHARE, probe_options=["--managed"])
    assert "as for managed" in user.run("pause", job).stderr
    user.run("resume", job)
    end.touch()
    user.completed(job)


def leaves_during_its_start(user, kind):
    """It may also be refused, as while the driver is creating its context."""
    recorder, refusals = Recorder(user, f"starting-{kind}", kind), []
    user.divvy.wait_state(recorder.job, "running", patience=PATIENCE)
    while len(recorder.results()) < 2:
        reason = recorder.pause()
        recorder.pauses += "has left gpu" in reason
        refusals += [] if "has left gpu" in reason else [reason.partition("because ")[2]]
        recorder.resume()
        time.sleep(0.5)
    recorder.cycle()
    recorder.wait_more()
    recorder.finish()
    figure(f"{kind}: {recorder.pauses} pauses up to its first steps, and the refusals {refusals}")


def lasts_long(user, kind):
    recorder = Recorder(user, f"long-{kind}", kind)
    recorder.wait_more()
    assert "has left gpu" in recorder.pause()
    time.sleep(LONG_PAUSE_SECONDS)
    recorder.resume()
    recorder.wait_more()
    recorder.finish()
    figure(f"{kind} continues after {LONG_PAUSE_SECONDS} s")


def is_larger_than_its_ram(user):
    job, end = probe(user, "large", "--gpu-mem", "22G", "--mem", "1G", "--cpus", "0.1", probe_options=["--mem", "20G"])
    began = time.monotonic()
    assert "may have to wait" in user.run("pause", job, timeout=PATIENCE).stderr
    seconds, enforced = time.monotonic() - began, user.divvy.show(job)["enforced"]
    user.run("resume", job)
    end.touch()
    user.completed(job)
    figure(f"20 GiB leave in {seconds:.1f} s with --mem 1G; enforced: {enforced}")


def test_hard_cases_side_by_side(site):
    start_server(site)
    cases = [(mps_stays, site.second), (managed_memory_stays, site.first), (is_larger_than_its_ram, site.first)]
    cases += [(leaves_during_its_start, site.first, kind) for kind in ([KIND, "compile"] if PHYSICAL else [])]
    cases += [(lasts_long, site.first, kind) for kind in (["ddp", "graph"] if PHYSICAL else [KIND])]
    cases += [(shared_memory_stays, site.first, way) for way in (["driver", "torch"] if PHYSICAL else [])]
    with concurrent.futures.ThreadPoolExecutor(len(cases)) as threads:
        done = {case: threads.submit(*case) for case in cases}
    failures = [f"{case[0].__name__}{case[2:]}: {end.exception()}" for case, end in done.items() if end.exception()]
    assert not failures, "\n".join(failures)


def timed(function):
    began = time.monotonic()
    function()
    return time.monotonic() - began


def test_another_job_gets_the_whole_gpu_meanwhile(site):
    divvy, user = start_server(site, "whole"), site.first
    job, end = probe(user, "training", "--gpus", "1", probe_options=["--mem", "1G"])
    pid = harness.until((user.home / "training.pid").read_text, "its PID is known").strip()

    def resume():
        user.run("resume", job)
        harness.until(lambda: not divvy.show(job).get("paused"), "it is back", PATIENCE, every=0.005)

    alone, through_divvy = [], []
    for _ in range(5 if PHYSICAL else 1):
        alone.append([float(word) for word in printed(user.shell(program("cycle", pid))).split()])
        through_divvy.append([timed(lambda: user.run("pause", job)), timed(resume)])
    driver, total = ([statistics.median(move) for move in zip(*times)] for times in (alone, through_divvy))
    figure(f"1 GiB: the driver takes {driver[0]:.2f} s out and {driver[1]:.2f} s back")
    figure(f"through Divvy it takes {total[0]:.2f} s and {total[1]:.2f} s")
    user.run("pause", job)
    nearly_all = site.gpu["total_bytes"] - 2 * GIB
    site.second.completed(site.second.submit("--gpus", "1", "--", "divvy-probe", "--mem", f"{nearly_all >> 20}M"))
    resume()
    end.touch()
    user.completed(job)
