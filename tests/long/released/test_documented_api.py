"""The API has what the latest release's openapi.yaml promised. `programs` names that file in DIVVY_RELEASED_API."""

import os
import pathlib

import harness
from api_document import lost_api

RELEASED = pathlib.Path(os.environ["DIVVY_RELEASED_API"]).read_text()
TODAY = (harness.SOURCE / "docs/openapi.yaml").read_text()
# The breaks since that release. CHANGELOG.md has the upgrade step of each.
INTENDED = ["POST /v1/cancel body.jobs[].next_run_only is gone"]
INTENDED_CODES = ("no_slices",)  # of reasons, which many routes return


def test_only_the_intended_routes_keys_types_and_words_are_lost():
    lost = [line for line in lost_api(RELEASED, TODAY) if line.partition(".code lacks ")[2] not in INTENDED_CODES]
    assert sorted(lost) == sorted(INTENDED)


def test_a_loss_is_seen():
    assert "GET /v1/jobs is gone" in lost_api(RELEASED, RELEASED.replace("\n  /v1/jobs:\n", "\n  /v1/work:\n"))
    assert any(line.endswith("state lacks oom") for line in lost_api(RELEASED, RELEASED.replace(" oom,", "")))
