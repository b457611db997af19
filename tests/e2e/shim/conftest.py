"""Holders on two simulated GPUs, without divvyd."""
import pytest

import host
import shim

MODES = [("search-path", "symbol"), ("mount", "proc-address"), ("search-path", "proc-address"), ("mount", "symbol")]


@pytest.fixture
def machine(box):
    """A driver that has the functions of CUDA 13."""
    return box.machine.up("--driver", "595.45.04", "l4:2")


@pytest.fixture
def uuids(machine):
    return [gpu["uuid"] for gpu in machine.status()["cards"]]


@pytest.fixture
def holder(machine, uuids):
    """1,024 MiB on each GPU."""
    with shim.Holder(machine.folder.parent, machine.env, uuids) as holder:
        yield holder


@pytest.fixture(params=[pytest.param(mode, marks=pytest.mark.sampled) for mode in (MODES if host.FULL else MODES[:2])], ids="-".join)
def any_holder(request, machine, uuids):
    """The same with each injection and each lookup; in the long stage, with each combination."""
    injection, lookup = request.param
    with shim.Holder(machine.folder.parent, machine.env, uuids, injection=injection, lookup=lookup) as holder:
        yield holder
