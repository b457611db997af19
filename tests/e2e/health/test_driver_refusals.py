"""Each driver call that Divvy uses is refused or missing in turn.

No job is killed, no healthy GPU is disabled, and a job that cannot start says why. The calls are
read from the source. Every NVML call is refused under running jobs; the full cycle, with a restart
and new jobs, runs for a sample drawn with DIVVY_SEED. tests/long/exhaustive/full-size runs it for all calls.
"""
import json
import os
import random
import re

import pytest

from harness import ENDED, SOURCE, until
from host import FULL

LIBRARY = (SOURCE / "src/host/driver/nvml_library.h").read_text()
NVML = sorted(set(re.findall(r"\bF\((nvml\w+),", LIBRARY)))
CUDA = sorted({name for file in SOURCE.glob("src/sim/probe/*.c")
               for name in re.findall(r'"(cu[A-Z]\w+)"', file.read_text())})
# Without one of these no GPU can be identified, so new jobs may wait.
REQUIRED = set(re.findall(r"\bF\((nvml\w+),", LIBRARY.partition("#define LIBRARY_OPTIONAL")[0]))
ANSWERS = ("NOT_SUPPORTED", "NO_PERMISSION", "missing")
SEED = int(os.environ.get("DIVVY_SEED", "1"))
REGRESSIONS = [("nvmlDeviceGetMinorNumber", "missing"), ("nvmlDeviceGetName", "NOT_SUPPORTED"),
               ("nvmlDeviceGetUUID", "NO_PERMISSION"), ("nvmlDeviceGetHandleByIndex_v2", "NOT_SUPPORTED"),
               ("nvmlDeviceGetGpuInstances", "NO_PERMISSION"), ("nvmlGpuInstanceCreateComputeInstance", "missing"),
               ("nvmlDeviceSetMigMode", "NO_PERMISSION"), ("nvmlDeviceGetMigMode", "NO_PERMISSION"),
               ("nvmlGpuInstanceDestroy", "NOT_SUPPORTED"), ("nvmlComputeInstanceGetInfo_v2", "missing")]
CASES = [(function, answer) for function in NVML + CUDA for answer in ANSWERS]
if not FULL:
    CASES = sorted({*random.Random(SEED).sample(CASES, 12), *REGRESSIONS})

CONFIG = "cards: {default: {pool: queue, mode: auto}}\nstrangers: end\nnode: {cpus: off, memory: off}\n"
REQUESTS = {"slice": ("--slice", "1g.10gb", "--card", "h100"), "whole": ("--gpus", "1", "--card", "a100"),
            "share": ("--gpu-mem", "2G", "--card", "t4")}
# In this order, each job on the free A100 needs it back from the one before.
NEW_JOBS = {**REQUESTS, "MIG on": ("--slice", "1g.5gb"), "MIG off": REQUESTS["whole"]}
NAMES_THE_CAUSE = re.compile("driver|NVIDIA|not supported|permission|CAP_SYS_ADMIN|needs root|not found|no MIG|"
                             "does not support MIG|is hidden|is unresponsive", re.IGNORECASE)


class Site:
    """divvyd with one running job of each kind, and room for one more of each."""

    def __init__(self, box, load="0"):
        self.machine = box.machine.up("--driver", "615.10", "h100-80gb-sxm", "a100-40gb:2", "t4")
        self.machine.sim("fault", "all", "nvswitch")
        self.divvy = box.divvy
        self.divvy.configure(CONFIG)
        self.divvy.start().run("mode", "gpu3", "shared")
        self.running = [self.divvy.submit(*request, "--", "divvy-probe", "--mem", "1G", "--seconds", "3600",
                                          "--load", load)
                        for request in REQUESTS.values()]
        until(lambda: len(self.holders()) == len(REQUESTS), "the jobs hold their memory")
        self.divvy.wait_for_starts()
        self.pids = self.holders()

    def holders(self):
        return {process["pid"] for card in self.machine.status()["cards"] for process in card["processes"]
                if process["memory_bytes"] == (1024 + 128) << 20}

    def get(self, path):
        return self.divvy.ask("GET", f"/v1/{path}")[1]

    def answer(self, *answers):
        self.machine.sim("answer", "all", "none", *answers)

    def restart(self):
        self.divvy.stop()
        self.divvy.start()

    def assert_unharmed(self, case, gpus_usable=True):
        for _ in range(2):  # some verdicts compare two snapshots
            self.get("inventory?fresh=true")
        assert [card["quarantine"] for card in self.get("inventory").get("cards", []) if card["quarantine"]] == [], case
        for job in (self.get(f"jobs/{job}") for job in self.running):
            assert (job["state"], job["attempt"]) == ("running", 1), f"{case}: {job['asks']}: {job['reason']}"
        assert self.holders() == self.pids, case
        if gpus_usable:
            cards = self.get("health")["cards"]
            assert [(card["state"], card["takes_jobs"]) for card in cards] == [("ok", True)] * 4, f"{case}: {cards}"

    def settle(self, job, may_wait):
        """Waits until the job has completed or, if it may wait, until its reason names the driver's refusal."""
        seen = {}

        def settled():
            seen.update(self.get(f"jobs/{job}"))
            return seen["state"] in ENDED or (may_wait and seen["state"] == "pending"
                                              and NAMES_THE_CAUSE.search(seen["reason"] or ""))
        try:
            until(settled, "the job completes or names the refusal")
        except AssertionError as error:
            raise AssertionError(f"{seen['asks']} is {seen['state']}: {seen['reason']}") from error
        assert seen["state"] in ("completed", "pending"), f"{seen['asks']} {seen['state']}: {seen['reason']}"


def needs(kind, function):
    """Whether a job of this kind may be unable to start without the function."""
    return function in REQUIRED or (kind not in ("whole", "share") and re.search("(?<!Gpm)Mig|Instance", function))


def test_the_calls_are_found_in_the_source():
    assert "nvmlInit_v2" in REQUIRED and "nvmlDeviceSetMigMode" in set(NVML) - REQUIRED and "cuInit" in CUDA


@pytest.mark.parametrize("answer", ANSWERS)
@pytest.mark.slow
def test_running_jobs_survive_each_refusal(box, answer):
    site = Site(box)
    for function in random.Random(SEED).sample(NVML, len(NVML)):
        site.answer(f"{function}={answer}")
        site.assert_unharmed(f"{function}, seed {SEED}", function not in REQUIRED)
    site.answer()
    site.assert_unharmed("no refusal")


@pytest.mark.parametrize("family", ["Process", "Utilization|Gpm", "MemoryInfo", "."])
@pytest.mark.slow
def test_busy_jobs_survive_when_every_version_of_a_query_is_refused(box, family):
    """With no fallback left, an unknown load must not count as idle."""
    site = Site(box, load="90")
    site.answer(*(f"{name}=NO_PERMISSION" for name in NVML if re.search(family, name) and name not in REQUIRED))
    site.divvy.configure(CONFIG + "idle: {after: 2s, grace: 1s, then: end}\n")
    site.restart()
    timer = site.divvy.submit("--", "sleep", "5")
    until(lambda: site.assert_unharmed(family) or site.get(f"jobs/{timer}")["state"] == "completed",
          "the idle limit has passed", every=0.5)


@pytest.mark.parametrize("function, answer", CASES)
@pytest.mark.slow
@pytest.mark.sampled
def test_new_jobs_run_or_name_the_refusal(box, function, answer):
    site, jobs = Site(box), []
    site.answer(f"{function}={answer}")
    site.assert_unharmed("before the restart", function not in REQUIRED)
    site.restart()
    without_cuda = function == "cuInit" and answer != "missing"  # a missing function proves nothing about the GPU
    command = ["true"] if function in CUDA else ["divvy-probe", "--mem", "512M"]
    for kind, request in NEW_JOBS.items():
        done = site.divvy.run("submit", "--json", *request, "--", *command, check=not needs(kind, function))
        if done.returncode:
            assert NAMES_THE_CAUSE.search(done.stdout + done.stderr), f"{kind} is refused: {done.stderr}"
            continue
        jobs.append(json.loads(done.stdout)["id"])
        if without_cuda:
            until(lambda: "CUDA does not start" in (site.get(f"jobs/{jobs[-1]}")["reason"] or ""), "the job waits")
        else:
            site.settle(jobs[-1], needs(kind, function))
    if function in CUDA:  # only verify, the CUDA check and the test of memory limits call CUDA
        assert site.divvy.run("verify", check=False).returncode >= 0
    if not without_cuda:
        site.assert_unharmed("after the restart", function not in REQUIRED)
    site.answer()
    site.restart()
    for job in jobs:
        site.settle(job, may_wait=False)
    site.assert_unharmed("no refusal")
