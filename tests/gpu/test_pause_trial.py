"""Many pauses, in several programs at once, change no result. DIVVY_TEST_PAUSES sets their number."""

import concurrent.futures
import itertools
import os
import random
import time

import pytest

from gpu_site import PHYSICAL, figure
from paused_jobs import Recorder, start_server

pytestmark = [pytest.mark.root, pytest.mark.slow]
PAUSES = int(os.environ.get("DIVVY_TEST_PAUSES", "3000" if PHYSICAL else "12"))
KINDS = ["exact"] * 3 + ["exact-small"] * 11 if PHYSICAL else ["spin-filler"] * 2


def test_trainings_have_the_same_losses_as_without_pauses(site):
    start_server(site)
    undisturbed = {kind: Recorder(site.second, kind, kind) for kind in set(KINDS)}
    trainings = [Recorder(site.first, f"{kind}.{i}", kind) for i, kind in enumerate(KINDS)]
    for training in trainings:
        training.wait_more()
    turns, began = itertools.count(), time.monotonic()

    def repeat(training):
        moments = random.Random(training.job)
        while next(turns) < PAUSES:
            time.sleep(moments.random() / 20)
            training.cycle()
            training.wait_more()

    with concurrent.futures.ThreadPoolExecutor(len(trainings)) as threads:
        done = [threads.submit(repeat, training) for training in trainings]
    figure(f"{sum(t.pauses for t in trainings)} pauses of {len(KINDS)} programs in {time.monotonic() - began:.0f} s")
    for thread in done:
        thread.result()
    for training in trainings:
        training.tell_to_end()
    losses = [training.finish() for training in trainings]
    for kind, found in zip(KINDS, losses):
        while len(expected := undisturbed[kind].results()) < len(found):
            undisturbed[kind].wait_more()
        assert found == expected[: len(found)]
    figure(f"all {sum(map(len, losses))} losses equal those of runs without a pause")
