"""The kernels of `divvy bench`, compiled by NVIDIA's ptxas. tests/long/programs/cuda downloads it."""
import os
import pathlib

import pytest

import harness

FETCHED = pathlib.Path(os.environ.get("DIVVY_CUDA") or harness.SOURCE / "build/long/cuda")


@pytest.mark.parametrize("release, architecture", [
    *(("12.8", number) for number in (52, 70, 80, 90)), *(("newest", number) for number in (75, 89, 100, 120))])
def test_ptxas_accepts_the_kernels(box, release, architecture):
    (ptxas,) = (FETCHED / f"ptxas-{release}").rglob("ptxas")
    source = box.folder / "kernels.ptx"
    source.write_text(harness.run(harness.PROGRAMS / "divvy-bench", "ptx").stdout)
    done = harness.run(ptxas, "--verbose", "--warning-as-error", "--warn-on-spills", f"-arch=sm_{architecture}",
                       source, "-o", box.folder / "kernels.cubin")
    assert all(f"entry function '{name}'" in done.stderr for name in ("compute", "copy", "sequence"))
