"""python3 -m soak.outcomes SECONDS SEED LOG_DIRECTORY [CONFIGURATION...] [SCENE...] - tests/long/exhaustive/soak calls it.

Each round plays every scene and a new mix under one configuration. It stops after the first round
with a problem, and after SECONDS once each configuration has had a round.
"""
import itertools
import pathlib
import signal
import sys
import time

import hermetic
import public_copy

hermetic.enter("UTC0")
public_copy.enter()

import host

from .mix import mix
from .runner import CONFIGURATIONS, soak
from .scenes import SCENES

MIX_SECONDS_MAX = 120


def main(seconds: str, seed: str, log_directory: str, *names: str) -> int:
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the servers are removed
    logs, end = pathlib.Path(log_directory, "outcomes"), time.monotonic() + float(seconds)
    logs.mkdir(parents=True, exist_ok=True)
    configurations = [name for name in names if name in CONFIGURATIONS] or CONFIGURATIONS
    chosen = set(names) - {"outcomes", *CONFIGURATIONS}
    unknown = chosen - {"mix", *(scene.name for scene in SCENES)}
    if unknown:
        sys.exit(f"there is no configuration or scene {' or '.join(unknown)}")
    if not host.has("other users"):
        print("needs root")
        return 77
    mix_seconds = min(MIX_SECONDS_MAX, float(seconds) / 2 / len(configurations))
    for round_seed in itertools.count(int(seed)):
        for configuration in configurations:
            print(f"{configuration}, seed {round_seed}", flush=True)
            scenes = [scene for scene in (mix(configuration, round_seed, mix_seconds), *SCENES)
                      if configuration in scene.configurations and (scene.name in chosen or not chosen)]
            if problems := soak(configuration, scenes, logs):
                print(*problems, f"The logs are in {logs}.", sep="\n")
                return 1
        if time.monotonic() > end:
            return 0


sys.exit(main(*sys.argv[1:]))
