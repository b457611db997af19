"""Programs that were written from the latest release's manual still work. They are in manual/; see `record`.

tests/long/released compares the API with that release's openapi.yaml, because it needs the repository's history.
"""

import pathlib
import re
import sys

import pytest

import harness
import host
from prometheus_text import scrape
from services import free_port

MANUAL = pathlib.Path(__file__).resolve().parent / "manual"
LIBRARY = harness.PROGRAMS / "libdivvy"
METRICS = {name: labels for name, *labels in map(str.split, (MANUAL / "metrics").read_text().splitlines())}


@pytest.mark.unsanitized
@pytest.mark.parametrize("name", ["job.c", "job.py"])
def test_its_example_runs_a_job_on_a_slice(box, divvy, name):
    source = box.folder / name
    source.write_text((MANUAL / name).read_text().replace("/tmp", str(box.folder)))
    program = [sys.executable, source]
    if source.suffix == ".c":
        program = [box.folder / "job"]
        harness.run("cc", source, f"-I{harness.SOURCE}/src/libdivvy", f"-L{LIBRARY}", "-ldivvy", "-o", *program)
    assert harness.run(*program, env={**divvy.env, "LD_LIBRARY_PATH": str(LIBRARY)}).stdout == "job 1 ended with 0\n"
    assert [place["kind"] for place in divvy.show(1)["place"]] == ["slice"]
    device = "0" if host.has("device filter") else divvy.show(1)["place"][0]["uuid"]
    assert (box.folder / "hello.out").read_text() == f"{device}\n"


def test_its_script_reads_the_same_json_csv_and_exit_statuses(box, divvy):
    done = harness.run("sh", MANUAL / "sweep.sh", env=divvy.env, cwd=box.folder)
    assert done.stdout == (MANUAL / "sweep.out").read_text()


def test_its_metrics_are_exported_with_their_labels(box, divvy, services):
    """A metric that needs a vGPU, Slurm or a fault has no sample here, so only its name is looked for."""
    chat = services.apply(slice="1g.10gb", listen=free_port())
    chat.wait_ready(1)
    divvy.wait(divvy.submit("--", "true"))
    divvy.run("lease", "gpu1", "--time", "1h")
    families = harness.until(lambda: (found := scrape(divvy)).get("divvy_holder_info") and found, "it has holders")
    program = (harness.PROGRAMS / "divvyd").read_bytes()
    names = {name.decode() for name in re.findall(rb"divvy_\w+", program)}
    assert METRICS.keys() - families.keys() - names == set()
    optional = {"hpc_job", "namespace", "pod", "container"}  # of Slurm and Kubernetes
    for name in METRICS.keys() & families.keys():
        assert set(METRICS[name]) - optional <= {label for labels, _ in families[name] for label in labels}, name
