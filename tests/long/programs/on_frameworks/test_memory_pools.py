"""TensorFlow and JAX with 5 GiB of tensors complete at the sizes of the guide, and do not harm another user's 16G."""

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


def wait_for_tensors(box, job):
    until(
        lambda: (box.folder / "allocated").exists() or box.divvy.show(job)["state"] in ("failed", "oom"),
        "it has its tensors",
        patience=PATIENCE_SECONDS,
        every=0.5,
    )


@pytest.mark.root
@pytest.mark.parametrize(
    "framework, variables, doubles",
    [("tensorflow", [], True), ("jax", [], False), ("jax", ["--env", "XLA_PYTHON_CLIENT_PREALLOCATE=false"], True)],
    ids=["tensorflow", "jax", "jax-growing"],
)
def test_it_completes_and_its_neighbor_is_unharmed(box, request, framework, variables, doubles):
    """A pool that grows by doubling exceeds 7G and is stopped. It fits in twice its tensors plus 1G."""
    python = request.getfixturevalue("tensorflow_python" if framework == "tensorflow" else "python")
    divvy, log, release = start_server(box), box.folder / "log", box.folder / "release"
    neighbor = divvy.submit("--gpu-mem", "16G", "-o", "/dev/null", "--", "sh", "-c", NEIGHBOR, release, user=OTHER_USER)
    until(lambda: 14 in gibibytes_held(box), "the neighbor has its memory")
    options = ["--gpu-mem", "7G", "-o", log, "--env", "JAX_SKIP_CUDA_CONSTRAINTS_CHECK=1", *variables]
    job = divvy.submit(*options, "--", *python, PROGRAM, framework, cwd=box.folder)
    if doubles:
        assert divvy.wait(job, patience=PATIENCE_SECONDS)["state"] == "oom", log.read_text()
        assert "request more with --gpu-mem" in log.read_text() and 14 in gibibytes_held(box)
        (box.folder / "allocated").unlink(missing_ok=True)
        job = divvy.submit("--again", job, "--gpu-mem", "11G", cwd=box.folder)
        release.touch()
        wait_for_tensors(box, job)
        assert gibibytes_held(box) == [8], log.read_text()
    else:
        wait_for_tensors(box, job)
        assert sorted(gibibytes_held(box)) == [5, 14], log.read_text()
        release.touch()
    (box.folder / "end").touch()
    ends = [divvy.wait(one, patience=PATIENCE_SECONDS) for one in (neighbor, job)]
    assert [(end["state"], end["attempt"]) for end in ends] == [("completed", 1)] * 2, log.read_text()
    assert "finished with 5 GiB" in log.read_text()
