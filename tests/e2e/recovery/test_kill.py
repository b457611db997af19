"""Kill every process at every point of every story, and see that nothing is lost.

Points are named in src/base/killpoint.h, stories in kill_stories.py, and what
must be true afterwards in invariants.py. Each story is first told in peace:
that says which points it passes, and how often. Then it is told once for each of
the first three of these passes and for the last, with the process that passes there killed.

Without DIVVY_TEST_FULL, only a sample runs: each point is killed at its first or last pass
in one scenario, and each scenario is killed at least once. DIVVY_SEED draws another.

By hand, one of them:  tests/lib/kill_one.py STORY POINT[:PASS]
"""
import concurrent.futures
import functools
import os
import random
import re
import time

import pytest

import harness
import host
import kill_at_random
from kill_stories import STORIES
from kill_world import World, points
from kill_runner import tell

FEW = ("WATCH_LOOK", "WATCH_TOLD")  # passed often, and one is like another: first and last
STEPS = ("SERVICE_STEPPED", "SERVICE_LINKED")  # each pass is another step of an update: all of them
SAMPLE = not host.FULL  # then other test files run at the same time
WORKERS = 2 if SAMPLE else min(3 * len(os.sched_getaffinity(0)), 12)  # most of a telling is waiting
PASSES = 1 if SAMPLE else 3


@functools.lru_cache(maxsize=None)
def in_peace(story):
    passed, _ = tell(story)
    return passed


def passes_to_kill(story, point, count):
    most = 1 if point in FEW else count if point in STEPS else min(STORIES[story][1], PASSES)
    return sorted({*range(1, min(count, most) + 1), count})


def sample(kills):
    """Reduces {story: [(point, pass)]} to one kill per point, and at least one per story."""
    chance = random.Random(int(os.environ.get("DIVVY_SEED") or 1))
    chosen = {story: [] for story in kills}
    for point in points():
        candidates = [(story, kill) for story in kills for kill in kills[story] if kill[0] == point]
        chance.shuffle(candidates)
        if candidates:
            story, kill = min(candidates, key=lambda candidate: len(chosen[candidate[0]]))
            chosen[story].append(kill)
    return {story: chosen[story] or [chance.choice(kills[story])] for story in kills}


@pytest.fixture(scope="module")
def tellings(request):
    """{story: {(point, pass): future}} of the stories of this run: one pool, so that nobody waits for a slow one."""
    chosen = [item.callspec.params["story"] for item in request.session.items
              if getattr(item, "originalname", "") == "test_killed_anywhere"]
    with concurrent.futures.ThreadPoolExecutor(WORKERS) as pool:
        peace = {story: pool.submit(in_peace, story) for story in chosen}
        possible = [story for story in chosen if not isinstance(peace[story].exception(), pytest.skip.Exception)]
        kills = {story: [(point, n) for point, count in peace[story].result().items()
                         for n in passes_to_kill(story, point, count)] for story in possible}
        yield {story: {kill: pool.submit(tell, story, kill) for kill in its_kills}
               for story, its_kills in (sample(kills) if SAMPLE else kills).items()}


def killed_everywhere(story, futures):
    """Failures, as sentences, and the points at which something did die."""
    failures, died = [], set()
    for (point, n), telling in futures.items():
        try:
            died.update(telling.result()[1])
        except Exception as failure:  # whatever it was, the others go on
            failures.append(f"{story} killed at {point}:{n}: {failure}")
    return failures, died


@pytest.fixture(scope="module")
def died():
    """Points at which something died in some story of this run."""
    return set()


@pytest.fixture(scope="module", autouse=True)
def kill_points_are_built():
    if b"DIVVY_KILL" not in (harness.PROGRAMS / "divvyd").read_bytes():
        pytest.skip("this build has no kill points (meson: -Dkillpoints=true)")
    assert in_peace("cut")


@pytest.mark.parametrize("story", STORIES)
@pytest.mark.slow
@pytest.mark.sampled
def test_killed_anywhere(story, tellings, died):
    in_peace(story)  # skips if this host or library cannot run the story
    failures, points_of_it = killed_everywhere(story, tellings[story])
    died |= points_of_it
    if failures and all(re.match(r".*? killed at \S+ not within ", failure) for failure in failures):
        raise TimeoutError("\n\n".join(failures))  # scripts/again retries timeouts only
    assert not failures, "\n\n".join(failures)


@pytest.mark.slow
@pytest.mark.sampled
def test_every_point_was_killed_at(tellings, died):
    if not tellings:
        pytest.skip("the stories were not told in this run")
    if SAMPLE:  # a single run may take another path and miss its point
        died = {point for story in tellings for point in in_peace(story)}
    # test_layout_kill.py, test_backup_command.py and tests/released/test_migration.py
    elsewhere = {name for name in points() if name.startswith(("APPLY_", "BACKUP_", "MIGRATE_"))}
    assert sorted(set(points()) - died - elsewhere) == []


@pytest.mark.parametrize("round_", range(4))
@pytest.mark.slow
@pytest.mark.sampled
def test_killed_at_random(round_):
    seed = 1 + round_ if SAMPLE else time.time_ns() % 1_000_000_007
    kill_at_random.one_round(int(os.environ.get("DIVVY_SEED") or seed))


@pytest.mark.slow
def test_a_slice_made_by_who_died_over_it_is_no_stranger_s():
    """A snapshot that shows it may have been begun before its maker was missed."""
    with World("a100-80gb:2") as w:
        w.start()
        w.divvy.run("pool", "gpu0", "off")
        w.box.machine.sim("fault", "gpu1", "slow:20")
        w.arm("ACT_DONE", 3)  # the compute instance, after the mode and the GPU instance
        job = w.job("cut", "--slice", "1g.10gb")

        def looked_at():
            try:
                w.ask("GET", "/v1/inventory?fresh=true")
            except OSError:
                pass  # divvyd is asked again
            return w.state(job) in harness.ENDED
        w.until(looked_at, "the job has run")
        assert w.killed() == ["ACT_DONE"]
        w.box.machine.sim("fault", "gpu1", "none")
        assert [row["adopted"] for row in w.rows("SELECT adopted FROM slices WHERE gone_wall_us IS NULL")] == [0]
        w.job("whole", "--gpus", "1")  # where it would stay until an operator destroyed it
        w.settle()
        assert not w.stop()


@pytest.mark.smoke
@pytest.mark.parametrize("point", ["COMMITTED:2", "STEP_SENT:1", "ACT_DONE:1", "SUPERVISE_HELD:1",
                                   "FOLDER_REMOVE:1"])
def test_killed_at_a_few(point):
    name, _, n = point.partition(":")
    assert name in tell("cut", (name, int(n)))[1]
