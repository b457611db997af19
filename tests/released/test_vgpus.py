"""The vGPUs that a release saved come back when the host boots with the current programs."""

import json
import pathlib
import shutil

import pytest
import vgpus
from vgpu_host import VgpuHost, instances

STORED = sorted(pathlib.Path(__file__).resolve().parent.glob("*/vgpus"))


@pytest.mark.slow
@pytest.mark.parametrize("stored", STORED, ids=lambda path: path.parent.name)
def test_saved_vgpus_return_as_they_were(box, stored):
    lib = box.divvy.root / "var/lib/divvy"
    lib.mkdir(parents=True, exist_ok=True)
    shutil.copyfile(stored / "divvy.db", lib / "divvy.db")
    (lib / "divvy.db").chmod(0o600)
    host = VgpuHost(box, vgpus.GPUS)
    host.divvy.run("vgpu", "restore")
    assert vgpus.gpus(box.machine) == json.loads((stored / "gpus.json").read_text())

    host.create("DC-1-6Q:4")
    assert ("1g.24gb+gfx", 1, {"DC-1-6Q": 4}) in instances(box.machine)
