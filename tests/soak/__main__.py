"""python3 -m soak SERVER SECONDS SEED LOG_DIRECTORY - one soak; tests/long/exhaustive/soak calls it."""
import pathlib
import shutil
import signal
import sys

import pytest

import hermetic
import public_copy

hermetic.enter("UTC0")
public_copy.enter()

import harness

from .deployment import Deployment
from .runner import Soak


def main(server: str, seconds: str, seed: str, log_directory: str) -> None:
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the server is removed
    logs = pathlib.Path(log_directory, server)
    logs.mkdir(parents=True, exist_ok=True)
    with harness.Box() as box, Deployment(box, server, long=True) as site:
        try:
            Soak(site, int(seed), float(seconds)).run()
        finally:
            for file in (box.divvy.log, box.folder / "soak.log", site.ledger.path):
                shutil.copy(file, logs)


try:
    main(*sys.argv[1:])
except pytest.skip.Exception as missing:
    print(missing.msg)
    sys.exit(77)
