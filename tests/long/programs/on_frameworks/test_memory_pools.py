"""TensorFlow and JAX with 5 GiB of tensors complete with --gpu-mem 7G, and do not harm another user's 16G."""

import pytest

import frameworks
import harness
from harness import until

OTHER_USER = 23471
PATIENCE_SECONDS = 600
PROGRAM = harness.SOURCE / "tests/long/programs/on_frameworks/hold_tensors.py"
# It fails if its CUDA process has ended before the file `release` exists.
NEIGHBOR = 'divvy-probe --mem 14G --seconds 3600 & until [ -e "$0" ]; do sleep 0.1; done; kill $!'


def start_server(box):
    box.machine.up("rtx4090", *frameworks.DRIVER, "--with", "context:450")
    initial = box.divvy.run("setup", "--share", "--print-config").stdout
    box.divvy.configure(initial + "node: {cpus: off, memory: off}\n")
    box.divvy.start().run("pool", "all", "queue")
    return box.divvy


def gibibytes_held(box):
    return [process["memory_bytes"] >> 30 for process in box.machine.status()["cards"][0]["processes"]]


@pytest.mark.root
@pytest.mark.parametrize(
    "framework, variables, runs",
    [("tensorflow", [], 2), ("jax", [], 1), ("jax", ["--env", "XLA_PYTHON_CLIENT_PREALLOCATE=false"], 2)],
    ids=["tensorflow", "jax", "jax-growing"],
)
def test_it_completes_and_its_neighbor_is_unharmed(box, request, framework, variables, runs):
    """A pool that grows by doubling exceeds the share, so its job completes in the second run."""
    python = request.getfixturevalue("tensorflow_python" if framework == "tensorflow" else "python")
    divvy, log, release = start_server(box), box.folder / "log", box.folder / "release"
    neighbor = divvy.submit("--gpu-mem", "16G", "-o", "/dev/null", "--", "sh", "-c", NEIGHBOR, release, user=OTHER_USER)
    until(lambda: 14 in gibibytes_held(box), "the neighbor has its memory")
    options = ["--gpu-mem", "7G", "-o", log, "--env", "JAX_SKIP_CUDA_CONSTRAINTS_CHECK=1", *variables]
    job = divvy.submit(*options, "--", *python, PROGRAM, framework, cwd=box.folder)
    divvy.wait_state(job, "running")

    def first_run_has_ended():
        return divvy.show(job)["state"] not in ("running", "ending")

    until(
        lambda: (box.folder / "allocated").exists() or first_run_has_ended(),
        "it has its tensors",
        patience=PATIENCE_SECONDS,
    )
    if runs == 1:
        assert sorted(gibibytes_held(box)) == [5, 14], log.read_text()
        (box.folder / "end").touch()
    until(first_run_has_ended, "its first run ends", patience=PATIENCE_SECONDS, every=0.5)
    assert 14 in gibibytes_held(box)
    (box.folder / "end").touch()
    release.touch()
    ends = [divvy.wait(one, patience=PATIENCE_SECONDS) for one in (neighbor, job)]
    assert [(end["state"], end["attempt"]) for end in ends] == [("completed", 1), ("completed", runs)], log.read_text()
    assert "finished with 5 GiB" in log.read_text()
