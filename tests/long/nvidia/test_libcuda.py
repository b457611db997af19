"""Which devices a job sees through NVIDIA's libcuda, with and without the device filter.

Every server has slices on gpu0, because libcuda 550 and 555 then number the GPUs in another order
than NVML does. The whole GPUs are gpu1 to gpu3.
"""

import json
import shlex
import sys
import tempfile
from pathlib import Path

import pytest

import real_nvidia
import real_nvml
from harness import SOURCE, run, until
from host import require

LIST_DEVICES = [sys.executable, str(SOURCE / "tests/nvidia/cuda_devices.py")]
MODELS = ["a100-80gb", "h100-80gb-sxm"]

pytestmark = pytest.mark.slow


def bare(uuids):
    return [uuid.removeprefix("GPU-").removeprefix("MIG-") for uuid in uuids]


def reports_in(directory):
    return [json.loads(path.read_text()) for path in directory.glob("*.json")]


class Server:
    """Four GPUs, of which Divvy cuts gpu0 on demand."""

    def __init__(self, box, model, filtered, configuration=""):
        if filtered:
            require("device filter", "device nodes")
        self.box, self.divvy = box, box.divvy
        self.machine = box.machine.up(f"{model}:4")
        real_nvidia.smi(self.machine, "-i", "0", "-mig", "1")
        self.gpus = bare(gpu["uuid"] for gpu in self.machine.status()["cards"])
        self.divvy.configure(
            f"isolation: {'require' if filtered else 'none'}\n{configuration}\n"
            "gpus:\n  default: {pool: queue, mode: whole}\n"
            f"  GPU-{self.gpus[0]}: {{pool: queue, mode: slices}}\n"
        )
        self.divvy.start()
        # A slice that stays, and that no other job may see.
        self.divvy.wait_state(self.divvy.submit("--slice", "2g.20gb", "--", "sleep", "1000"), "running")

    def new_directory(self):
        return Path(tempfile.mkdtemp(dir=self.box.folder))

    def job(self, options, *wrapper):
        """What each task of a job has seen, and what it was allocated."""
        directory = self.new_directory()
        job = self.divvy.submit(*options.split(), "--", *wrapper, *LIST_DEVICES, directory)
        assert self.divvy.wait(job)["state"] == "completed", self.divvy.run("logs", job).stdout
        return [(report["seen"], bare(report["allocated"].split(","))) for report in reports_in(directory)]

    def assert_sees_its_allocation(self, options, tasks=1, devices=1):
        reports = self.job(options)
        assert [seen for seen, _ in reports] == [allocated for _, allocated in reports], options
        assert len({uuid for seen, _ in reports for uuid in seen}) == tasks * devices, options


@pytest.mark.parametrize("model", MODELS)
@pytest.mark.parametrize("filtered", [True, False], ids=["filter", "no_filter"])
@pytest.mark.parametrize("bind", ["uuid", "index"])
def test_a_job_sees_exactly_its_allocation(box, model, filtered, bind):
    server = Server(box, model, filtered, f"bind: {bind}")
    for gpu in 1, 2, 3:
        assert server.job(f"--gpus 1 --gpu-type gpu{gpu}") == [([server.gpus[gpu]],) * 2]
    server.assert_sees_its_allocation("--gpus 2", devices=2)
    server.assert_sees_its_allocation("--slice 1g.10gb")
    server.assert_sees_its_allocation("--slice 3g.40gb")
    server.assert_sees_its_allocation("--tasks 2 --slice 1g.10gb", tasks=2)


@pytest.mark.parametrize("filtered", [True, False], ids=["filter", "no_filter"])
def test_a_job_that_asks_for_an_index_gets_its_own_gpu(box, filtered):
    server = Server(box, "h100-80gb-sxm", filtered)
    for gpu in 1, 2, 3:
        assert server.job(f"--bind index --gpus 1 --gpu-type gpu{gpu}") == [([server.gpus[gpu]],) * 2]


@pytest.mark.parametrize("filtered", [True, False], ids=["filter", "no_filter"])
def test_a_vllm_replica_gets_its_own_gpu(box, filtered):
    """Its preset asks for indexes."""
    server = Server(box, "h100-80gb-sxm", filtered)
    directory = server.new_directory()
    vllm = directory / "vllm"
    vllm.write_text(f"#!/bin/sh\n{shlex.join([*LIST_DEVICES, str(directory)])}\nexec sleep 1000\n")
    vllm.chmod(0o755)
    server.divvy.run("service", "start", "llm", "--gpus", "1", "--gpu-type", "gpu1", "--", vllm, "serve", "model")
    assert until(lambda: reports_in(directory), "the replica has listed its devices")[0]["seen"] == [server.gpus[1]]


@pytest.mark.parametrize("model", MODELS)
def test_the_filter_holds_whatever_the_job_makes_visible(box, model):
    server = Server(box, model, filtered=True)
    for options in "--gpus 1 --gpu-type gpu2", "--slice 1g.10gb":
        ((seen, allocated),) = server.job(options, "env", "-u", "CUDA_VISIBLE_DEVICES")
        assert seen == allocated, options
        ((seen, _),) = server.job(options, "env", f"CUDA_VISIBLE_DEVICES=GPU-{server.gpus[1]}")
        assert seen == [], options


def test_without_the_filter_a_job_can_reach_another_gpu(box):
    server = Server(box, "h100-80gb-sxm", filtered=False)
    reports = server.job("--gpus 1 --gpu-type gpu2", "env", f"CUDA_VISIBLE_DEVICES=GPU-{server.gpus[1]}")
    assert reports == [([server.gpus[1]], [server.gpus[2]])]


def test_the_index_of_a_gpu_beside_slices_depends_on_the_driver(box):
    """This is why Divvy cannot compute it."""
    machine = box.machine.up("h100-80gb-sxm:3")
    real_nvidia.smi(machine, "-i", "0", "-mig", "1")
    real_nvidia.smi(machine, "mig", "-i", "0", "-cgi", "3g.40gb", "-C")
    run(*LIST_DEVICES, box.folder, env={**machine.env, "CUDA_DEVICE_ORDER": "PCI_BUS_ID", "CUDA_VISIBLE_DEVICES": "1"})
    expected = machine.status()["cards"][1 if real_nvml.VERSION.startswith("535.") else 2]
    assert reports_in(box.folder)[0]["seen"] == bare([expected["uuid"]])
