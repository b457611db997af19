"""One user's hung directory delays only that user."""

import concurrent.futures

import pytest

import clocks
import failing_mounts
import harness
import host

pytestmark = [pytest.mark.root, pytest.mark.slow, host.needs("FUSE mounts"), host.needs("other users")]

ANNA, BEN = 65534, 1


class Site:
    """One GPU, which a job of Ben holds until open() is called."""

    def __init__(self, box):
        box.machine.up("rtx4090")
        self.clock, self.divvy, self.advanced = clocks.BothClocks(box), box.divvy, 0
        self.nas, self.local = box.folder / "nas", box.folder / "local"
        for directory in self.nas, self.local, self.nas / "a", self.nas / "b":
            directory.mkdir()
            directory.chmod(0o777)
        self.divvy.configure("cards: {default: {pool: queue, mode: whole}}\n")
        self.divvy.start()
        self.gate = self.divvy.submit("--gpus", 1, "--", "sleep", 600, user=BEN, cwd=self.local)
        self.divvy.wait_state(self.gate, "running")

    def submit(self, user, directory, *options):
        return self.divvy.submit("--gpus", 1, *options, "--", "echo", "ran", user=user, cwd=directory)

    def open(self):
        self.divvy.run("cancel", self.gate)

    def time_out(self, job):
        """Lets the job's try reach its timeout."""
        harness.until(lambda: self.divvy.known_state(job) == "starting", f"job {job} is tried")

        def has_failed():
            if self.divvy.known_state(job) == "pending":
                return True
            self.clock.skip_boot_time(5)

        harness.until(has_failed, f"the try of job {job} times out", every=0.15)

    def advance(self, seconds):
        self.advanced += seconds
        self.clock.put_forward(self.advanced)
        self.divvy.run("status")  # its timers do not notice

    def states(self, jobs):
        return [self.divvy.known_state(job) for job in jobs]

    def complete(self, *jobs):
        assert [self.divvy.wait(job)["state"] for job in jobs] == ["completed"] * len(jobs)


def test_a_colleague_gets_the_gpu_and_the_sweep_runs_afterwards(box):
    site = Site(box)
    first = site.submit(ANNA, site.nas, "--array", "1-5")
    sweep = range(first, first + 5)
    colleague = site.submit(BEN, site.local)
    with failing_mounts.hung(site.nas):
        site.open()
        site.time_out(first)
        site.complete(colleague)
        assert site.states(sweep) == ["pending"] * 5
        why = " ".join(site.divvy.run("why", sweep[-1], user=ANNA).stdout.split())
        assert f"job {first}_1 could not start" in why and "does not respond" in why
        assert "does not respond" not in site.divvy.run("why", sweep[-1], user=BEN).stdout
        assert str(site.nas) in why and str(site.nas) in site.divvy.run("status", check=False).stdout
    site.advance(700)
    site.complete(*sweep)
    assert sorted(file.read_text() for file in site.nas.glob("*.out")) == ["ran\n"] * 5


def test_directories_are_tried_in_turn_and_one_at_a_time(box):
    site = Site(box)
    first = site.submit(ANNA, site.nas / "a", "--array", "1-2", "--output", "log-%a")
    second = site.submit(ANNA, site.nas / "b", "--array", "1-2")
    healthy = site.submit(ANNA, site.local, "--array", "1-2")
    without_gpu = site.divvy.submit("--hold", "--array", "1-2", "--", "true", user=ANNA, cwd=site.nas / "b")
    with failing_mounts.hung(site.nas):
        site.open()
        site.time_out(first)
        site.divvy.run("release", without_gpu)  # they would fit beside the probe
        site.advance(61)
        harness.until(lambda: site.divvy.known_state(second) == "starting", "the second directory is tried")
        assert site.states([without_gpu, without_gpu + 1]) == ["pending"] * 2
        site.time_out(second)
        site.advance(61)
        site.complete(healthy, healthy + 1)
        site.complete(site.submit(ANNA, site.local))
    site.divvy.run("release", second + 1)
    site.complete(second + 1, second, first + 1, without_gpu)


@pytest.mark.parametrize(
    "directory, options",
    [
        ("nas", ()),
        ("nas", ("--output", "log")),
        ("local", ("--output", "../nas/log")),
        ("local", ("--output", "log", "--error", "link/errors")),
    ],
)
def test_a_try_that_cannot_be_killed_keeps_no_gpu(box, directory, options):
    site = Site(box)
    (site.local / "link").symlink_to(site.nas)
    hung, colleague = site.submit(ANNA, box.folder / directory, *options), site.submit(BEN, site.local)
    with failing_mounts.hung_beyond_sigkill(site.nas):
        site.open()
        site.time_out(hung)
        site.complete(colleague)
    site.divvy.run("release", hung)
    site.complete(hung)


def test_cancelling_the_hung_jobs_ends_the_wait(box):
    site = Site(box)
    hung, healthy = site.submit(ANNA, site.nas), site.submit(ANNA, site.local)
    with failing_mounts.hung(site.nas):
        site.open()
        site.time_out(hung)
        site.divvy.run("cancel", hung)
        site.complete(healthy)


def test_a_clock_that_is_set_back_does_not_prolong_the_wait(box):
    site = Site(box)
    site.advance(4 * 3600)
    hung, healthy = site.submit(ANNA, site.nas), site.submit(ANNA, site.local)
    with failing_mounts.hung(site.nas):
        site.open()
        site.time_out(hung)
    site.advance(-4 * 3600)
    site.complete(hung, healthy)


def test_an_operators_commands_do_not_hang_on_a_users_log(box):
    site = Site(box)
    site.open()
    failed = site.divvy.submit("--", "false", user=ANNA, cwd=site.nas)
    site.divvy.wait(failed)
    with failing_mounts.hung(site.nas):
        commands = ["logs", failed], ["why", failed], ["show", failed], ["queue"], ["history"], ["doctor"], ["status"]
        with concurrent.futures.ThreadPoolExecutor(len(commands)) as pool:
            logs, *others = pool.map(lambda words: site.divvy.run(*words, check=False), commands)
    assert "does not respond" in logs.stderr
    assert all(done.stdout for done in others)
