"""Unmodified PyTorch in shares, on a slice and on two GPUs. Sizes are in MiB."""
import contextlib
import json
import pathlib
import select
import subprocess

import pytest

import frameworks
import harness
import shim_jobs
from frameworks import MIB

STEPS = pathlib.Path(__file__).with_name("torch_steps.py")
ALLOCATORS = {"native": "", "expandable": "expandable_segments:True", "cudaMallocAsync": "backend:cudaMallocAsync"}
KERNEL_US = 50
STEP_SECONDS = 600  # the first step includes the import
SLACK = 512  # the context, cuBLAS's workspaces and the tensor that did not fit
WHOLE = "cards: {default: {pool: queue, mode: auto}}\n"


class Torch:
    """A job that runs torch_steps.py; its functions are this object's methods."""

    def __init__(self, box, python, *request, allocator="native", kernel_us=KERNEL_US):
        self.box, self.divvy, self.allocator = box, box.divvy, allocator
        self.errors = box.folder / "torch.log"
        env = {**box.divvy.env, "PYTORCH_CUDA_ALLOC_CONF": ALLOCATORS[allocator], "DIVVY_SIM_KERNEL_US": str(kernel_us)}
        with open(self.errors, "a") as errors:
            self.process = subprocess.Popen([box.divvy.client, "run", *request, "--", *python, STEPS], env=env, text=True,
                                            cwd=box.folder, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors)
        self.id = str(self.job())

    def __getattr__(self, name):
        def step(*arguments):
            print(json.dumps([name, *arguments]), file=self.process.stdin, flush=True)
            answer = select.select([self.process.stdout], [], [], STEP_SECONDS)[0] and self.process.stdout.readline()
            assert answer, self.errors.read_text()
            return json.loads(answer)
        return step

    def close(self):
        self.process.communicate(timeout=STEP_SECONDS)
        assert self.process.returncode == 0, self.errors.read_text()
        assert "not simulated" not in self.errors.read_text()

    def on_gpu(self):
        """What the simulated driver has given the job."""
        (gpu,) = self.box.machine.status()["cards"]
        return sum(process["memory_bytes"] for process in gpu["processes"]) // MIB

    def assert_fills(self, limit):
        assert limit - SLACK <= self.fill() < self.on_gpu() <= limit

    def assert_trains(self):
        result = self.train()
        assert result["updated"] == result["parameters"] > 0


@pytest.fixture(scope="module", params=ALLOCATORS)
def shared_job(request, python):
    with harness.Box() as box:
        shim_jobs.serve(box, "rtx4090", *frameworks.DRIVER)
        with contextlib.closing(Torch(box, python, "--gpu-mem", "4G", allocator=request.param)) as job:
            yield job


@pytest.fixture
def torch(shared_job):
    """A process with a share of 4 GiB, which the tests of one allocator use in turn."""
    shared_job.release()
    return shared_job


def test_it_fills_its_share_and_recovers(torch):
    torch.assert_fills(4096)
    full = torch.sizes()
    assert full["total"] == 4096 and full["free"] < 256
    assert ("expandable" if full["expandable"] else full["allocator"]) == torch.allocator
    assert torch.release()["free"] >= 4096 - SLACK and torch.on_gpu() <= SLACK
    torch.assert_trains()
    torch.assert_fills(4096)


def test_it_replays_a_graph_whose_temporaries_add_up_to_more_than_the_share(torch):
    assert torch.replay(48, 128, 5) >= 5 * 48 * KERNEL_US


def test_forked_data_loaders_leave_its_memory_alone(torch):
    torch.fill(2048)
    free = torch.sizes()["free"]
    assert torch.load(2) == {"numbers": list(range(32)), "workers": 2, "pinned": True}
    assert free - 64 <= torch.sizes()["free"] <= free
    torch.assert_fills(4096)


def test_it_uses_a_share_that_grows(torch):
    torch.assert_fills(4096)
    torch.divvy.run("change", torch.id, "--gpu-mem", "8G")
    torch.assert_fills(8192)
    assert torch.release()["total"] == 8192
    harness.until(lambda: torch.divvy.run("change", torch.id, "--gpu-mem", "4G", check=False).returncode == 0,
                  "the share shrinks")
    torch.assert_fills(4096)


@pytest.mark.parametrize("allocator", ALLOCATORS)
def test_it_borrows_and_empties_its_cache_at_a_recall(box, python, allocator):
    divvy = shim_jobs.serve(box, "rtx4090", *frameworks.DRIVER, sharing="shim: on, borrow_grace: 1h")
    request = "--gpu-mem", "4G", "--gpu-mem-max", "12G", "--recall-signal", "USR1"
    with contextlib.closing(Torch(box, python, *request, allocator=allocator)) as torch:
        harness.until(lambda: divvy.show(torch.id)["share_ceiling_bytes"] == 12288 * MIB, "the job may borrow")
        assert torch.fill(8192, 8192) == 8192, "one tensor may be larger than the guarantee"
        torch.release()
        torch.assert_fills(12288)
        sizes = torch.sizes()
        assert sizes["free"] + sizes["allocated"] <= sizes["total"]
        torch.drop()
        assert torch.on_gpu() > 12288 - SLACK
        owner = divvy.submit("--gpu-mem", "18G", "--", "divvy-probe", "--mem", "17G")
        assert divvy.wait(owner)["state"] == "completed"
        torch.assert_trains()


def test_a_guarantee_lets_the_cpu_run_ahead_of_the_gpu(box, python):
    """A busy host can spoil a try, but no try succeeds if launches wait for the GPU."""
    shim_jobs.serve(box, "rtx4090", *frameworks.DRIVER)
    with contextlib.closing(Torch(box, python, "--gpu-mem", "4G", "--gpu-compute", "0.9", kernel_us=5000)) as torch:
        for _ in range(3):  # the gate learns how long the kernels take
            torch.runs_ahead(60)
        harness.until(lambda: torch.runs_ahead(60), "half of a step is queued")


def test_it_sorts_on_a_gpu_that_the_wheel_was_not_compiled_for(torch):
    assert torch.sort() == 100000


def test_it_trains_on_a_slice(box, python):
    box.machine.up("a100-40gb", *frameworks.DRIVER)
    box.divvy.configure(WHOLE)
    box.divvy.start()
    with contextlib.closing(Torch(box, python, "--slice", "1g.5gb")) as torch:
        torch.assert_trains()
        sizes = torch.sizes()
        assert sizes["name"].endswith("MIG 1g.5gb") and sizes["total"] == 4864
        torch.assert_fills(4864)


def test_two_ranks_train_on_their_own_gpus(box, python):
    box.machine.up("rtx4090:3", *frameworks.DRIVER)
    box.divvy.configure(WHOLE)
    box.divvy.start()
    box.divvy.run("pool", "gpu0", "off")
    done = box.divvy.run("run", "--gpus", "2", "--", *python, "-m", "torch.distributed.run", "--nproc-per-node=gpu",
                         STEPS, '["rank"]', env={"GLOO_SOCKET_IFNAME": "lo"}, timeout=STEP_SECONDS)
    ranks = [json.loads(line) for line in done.stdout.splitlines() if line.startswith("{")]
    assert sorted(rank["uuid"] for rank in ranks) == sorted(gpu["uuid"] for gpu in box.machine.status()["cards"][1:])
    assert all(rank["sum"] == 3 and rank["updated"] == rank["parameters"] for rank in ranks)
