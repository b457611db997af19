"""`divvy book`: backfill before a booking, its holder's jobs, its release, charge, limits and weeks."""
import calendar
import os
import pwd
import re
import subprocess
import time

import pytest

from clocks import WallClock
from harness import PATIENCE, on_terminal, until
from host import needs

PROBE = ("--", "divvy-probe", "--quiet", "--mem", "1G", "--seconds", "600")
CONFIG = """
mode_hold: 0s
cards: {default: {pool: queue, mode: auto}}
accounts: {lab: {users: ["*", ME]}, course: {users: [ME]}}
""".replace("ME", pwd.getpwuid(os.getuid()).pw_name)
MINUTE, HOUR, DAY = 60, 3600, 86400
USER, OTHER = 61001, 61002


class Site:
    """Two A100 and a divvyd whose wall clock the test moves."""

    def __init__(self, box, config="", gpus="a100-80gb:2"):
        self.machine = box.machine.up(gpus)
        self.clock = WallClock(box)
        self.divvy = box.divvy
        self.divvy.configure(CONFIG + config)
        self.divvy.start()

    def go_to(self, seconds):
        self.clock.put_forward(int(seconds - time.time()) + 1)

    def book(self, start, *options, **more):
        return self.divvy.json("book", "--from", local(start), *options, **more)

    def refusal(self, *options, **more):
        done = self.divvy.run("book", *options, check=False, **more)
        assert done.returncode != 0, done.stdout
        return done.stderr

    def bookings(self):
        return self.divvy.ask("GET", "/v1/bookings")[1]["bookings"]

    def follow(self, message):
        """Runs the command that the message suggests."""
        return self.divvy.run(*re.search(r"divvy ((?:book )?change [-+\w ]+)", " ".join(message.split()))[1].split())

    def states(self):
        return sorted(one["state"] for booking in self.bookings() for one in booking["allocations"])

    def slices(self):
        return sum(len(gi["compute_instances"]) for gpu in self.machine.status()["cards"] for gi in gpu["gpu_instances"])

    def opens_its_gpu(self, job):
        shown = self.divvy.wait_state(job, "running")
        gpu = shown["place"][0]["gpu"]
        holders = len([one for one in self.divvy.json("queue")["jobs"] if one["place"] and one["place"][0]["gpu"] == gpu])
        until(lambda: len(self.machine.status()["cards"][gpu]["processes"]) == holders, f"job {job} opens its GPU")
        return shown


def local(seconds):
    return time.strftime("%Y-%m-%dT%H:%M", time.localtime(seconds))


def in_hours(hours):
    return (int(time.time()) // MINUTE + 60 * hours) * MINUTE


@pytest.mark.parametrize("gpus", [(), ("--gpus", "1")], ids=["no GPU", "a free GPU"])
@needs("cgroups")  # without them, GPUs have no default CPUs
def test_a_job_that_waits_for_the_cpus_of_a_booking_is_told_so(box, gpus):
    site, start = Site(box, "node: {cpus: 8}\n"), in_hours(1)
    site.book(start, "--gpus", "1", "--time", "2h", "--account", "course")
    first, second = (site.divvy.submit(*gpus, "--cpus", "8", "--time", "2h", "--", "true") for _ in range(2))
    for job in first, second:
        summary = site.divvy.json("why", job)["summary"]
        assert f"CPUs and RAM are reserved for booking 1 of course from {local(start)[-5:]}" in summary
    if not gpus:
        assert re.search(r"at most 5\dm it could start now", site.divvy.json("why", first)["summary"])
        site.divvy.run("change", first, "--time", "50m")
        assert site.divvy.wait(first)["state"] == "completed"


@pytest.mark.smoke
def test_a_class_gets_its_slices_on_time_and_loses_those_that_it_does_not_use(box):
    site, start = Site(box), in_hours(2)
    divvy = site.divvy
    said = divvy.run("book", "--slice", "1g.10gb:14", "--from", local(start), "--time", "2h", "--account", "course",
                     "--weekly").stdout
    assert said.startswith("Booking 1: 7 x 1g.10gb on gpu0, 7 x 1g.10gb on gpu1 for account course, ")
    assert "unused 15m after the start are released" in said

    short = divvy.submit("--gpus", "1", "--time", "1h", *PROBE)
    long = divvy.submit("--slice", "1g.10gb", "--time", "3h", *PROBE)
    divvy.wait_state(short, "running")
    why = divvy.json("why", long)["summary"]
    assert f"booked for course from {local(start)[-5:]}" in why and "with a time limit of at most 1h5" in why
    divvy.run("cancel", short)
    divvy.wait(short)

    site.go_to(start - 110)
    until(lambda: site.bookings() and site.slices() == 14, "the slices are created ahead")
    site.go_to(start)
    student = divvy.submit("--slice", "1g.10gb", "--account", "course", *PROBE)
    shown = site.opens_its_gpu(student)
    assert (shown["booking"], shown["limit_us"]) == (1, None)
    assert divvy.show(long)["state"] == "pending"
    assert "booked for course" in divvy.run("top", env={"COLUMNS": "160"}).stdout

    divvy.kill()
    divvy.start()
    assert site.states() == ["unused"] * 13 + ["used"]
    assert divvy.show(long)["state"] == "pending"
    divvy.run("change", student, "--time", "3h")

    site.go_to(start + 20 * MINUTE)
    until(lambda: site.states() == ["released"] * 13 + ["used"], "the unused slices are released")
    assert "booking" not in site.opens_its_gpu(long)
    assert divvy.run("gpus").stdout.count("1 x 1g.10gb booked for account course") == 2  # its GPU, and itself
    site.go_to(start + 2 * HOUR)
    until(lambda: site.states() == ["unused"] * 14, "next week is booked in full")
    assert abs(site.bookings()[0]["from_wall_us"] / 1e6 - start - 7 * DAY) < 1


def test_a_conflict_names_the_next_free_time(box):
    site, start = Site(box, gpus="a100-80gb:1"), in_hours(2)
    site.book(start, "--gpus", "1", "--time", "90m", "--weekly")
    refusal = site.refusal("--slice", "3g.40gb", "--from", local(start + HOUR), "--time", "1h")
    assert f"The next free time is {local(start + 90 * MINUTE)[-5:]}: gpu0 is booked for " in refusal
    assert "(booking 1)" in site.refusal("--gpus", "1", "--from", local(start + 70 * DAY), "--time", "1h")
    assert site.book(start + 90 * MINUTE, "--slice", "3g.40gb", "--time", "1h")["id"] == 2
    assert "upcoming" in site.divvy.run("book").stdout
    assert "time zone" not in refusal
    abroad = site.refusal("--gpus", "1", "--from", "now+150m", "--time", "1h",
                          env={"TZ": f"WEST{-time.localtime().tm_gmtoff // HOUR + 2:+d}"})
    assert "in the server's time zone, which is now 2h ahead of yours" in abroad

    site.divvy.run("book", "cancel", "1", "2")
    assert site.divvy.run("book", "list").stdout == "No bookings.\n"
    job = site.divvy.submit("--gpus", "1", *PROBE)
    site.divvy.wait_state(job, "running")
    refusal = site.refusal("--gpus", "1", "--from", local(start), "--time", "1h")
    assert f"No free time is known: gpu0 is held by #{job}" in refusal and "no time limit" in refusal


@pytest.mark.slow
def test_a_conflict_with_a_process_outside_the_queue_names_it(box):
    site = Site(box, gpus="a100-80gb:1")
    box.machine.program("trainer", "--mem", "40G")
    until(lambda: "not a Divvy job" in site.divvy.run("gpus").stdout, "divvyd sees the process")
    refusal = site.refusal("--gpus", "1", "--time", "1h")
    assert "gpu0 is held by pid " in refusal and "trainer" in refusal
    assert "time limit" not in refusal, "only jobs have one"


def test_bad_input_is_refused_with_its_cause(box):
    site = Site(box)
    for options, cause in [
            (("--time", "1h"), "--gpus N or --slice"),
            (("--gpus", "1"), "--time 2h"),
            (("--gpus", "1", "--slice", "1g.10gb", "--time", "1h"), "either --gpus or --slice"),
            (("--gpus", "1", "--time", "1h", "--from", "Tue", "14:00"), "needs quotes"),
            (("show", "1"), "no verb 'show'"),
            (("--gpus", "1", "--time", "1h", "--from", "2020-01-01T08:00"), "already passed"),
            (("--gpus", "1", "--time", "7d", "--weekly"), "at most 6 days"),
            (("--gpus", "1", "--time", "1h", "--name", "a\033[2Jb"), "control characters"),
            (("--gpus", "1", "--time", "1h", "--for", "no-such-user"), "no user 'no-such-user'"),
            (("--gpus", "1", "--time", "1h", "--account", "other"), "no account 'other'"),
            (("--gpus", "3", "--time", "1h"), "has 2 whole GPUs"),
            (("--slice", "1g.5gb", "--time", "1h"), "1g.10gb"),
            (("--gpus", "1", "--time", "+1h"), "divvy book change ID"),
            (("change", "7"), "say what to change"),
            (("change", "7", "--gpus", "2"), "only --from, --time"),
            (("skip", "7", "someday"), "not a time"),
            (("skip",), "say which booking"),
            (("cancel", "7"), "no booking 7")]:
        assert cause in site.refusal(*options), options
    assert site.bookings() == []


def test_an_idle_booking_is_charged_and_its_holders_job_passes_the_queue(box):
    site, start = Site(box, "bookings: {release_after: 0s}", "a100-80gb:1"), in_hours(1)
    divvy = site.divvy

    def used_seconds():
        return sum(row["used_card_us"] for row in divvy.json("shares")["shares"]
                   if row["account"] == "course" and not row["user"]) / 1e6
    site.book(start, "--gpus", "1", "--time", "2h", "--account", "course")
    other = divvy.submit("--gpus", "1", "--time", "2h", *PROBE)
    site.go_to(start)
    begun = until(lambda: site.bookings()[0]["begun_wall_us"], "the booking begins") / 1e6
    site.go_to(begun + 30 * MINUTE)
    assert 30 * MINUTE - 5 < until(lambda: used_seconds() > 20 * MINUTE and used_seconds(), "it is charged") < 35 * MINUTE
    days = ("--from", local(start - DAY)[:10], "--to", local(start + 2 * DAY)[:10])
    (line,) = divvy.json("usage", *days)["lines"]
    assert 0.49 < line["held_card_hours"] < 0.6 and line["idle_card_hours"] == line["held_card_hours"]
    assert "  booked for account course, until " in divvy.run("gpus").stdout
    assert "booked for course (booking 1)" in divvy.run("why", other).stdout.split("  gpu0  ")[1]

    too_long = divvy.submit("--gpus", "1", "--time", "4h", "--account", "course", *PROBE)
    assert "it may use booking 1 until " in divvy.json("why", too_long)["summary"]
    assert divvy.json("submit", "--when", "--gpu-mem", "8G", "--account", "course")["starts_now"]
    own = divvy.submit("--gpu-mem", "8G", "--time", "1h", "--account", "course", *PROBE)
    assert site.opens_its_gpu(own)["booking"] == 1
    assert [divvy.show(job)["state"] for job in (other, too_long)] == ["pending"] * 2
    assert divvy.run("change", own, "--time", "80m").stderr == ""  # its own booking is no obstacle
    assert f"reserved for #{other}" in divvy.run("change", own, "--time", "3h", check=False).stderr


@pytest.mark.slow
def test_a_booking_moves_away_from_maintenance_or_is_at_risk(box):
    site, start = Site(box), in_hours(3)
    assert site.book(start, "--gpus", "1", "--time", "1h")["allocations"][0]["gpu"] == 0
    site.divvy.run("maintenance", "plan", local(start), local(start + HOUR), "gpu0")
    until(lambda: site.bookings()[0]["allocations"][0]["gpu"] == 1, "it moves to gpu1")
    site.divvy.run("pool", "gpu1", "off")
    until(lambda: site.bookings()[0]["at_risk"], "no GPU is left for it")
    assert "at risk" in site.divvy.run("book").stdout
    site.divvy.run("pool", "gpu1", "queue")
    until(lambda: not site.bookings()[0]["at_risk"], "gpu1 is back")

    refusal = site.refusal("--gpu", "1", "--card", "gpu0", "--from", local(start), "--time", "1h")
    end = local(start + HOUR)[-5:]
    assert f"The next free time is {end}: gpu0 has maintenance until {end}" in refusal
    assert "gpu1: booking 1 for " in site.divvy.run("maintenance", "plan", local(start), local(start + HOUR)).stdout


@pytest.mark.slow
def test_a_booking_that_was_used_moves_when_its_gpu_leaves_the_queue(box):
    site = Site(box)
    site.divvy.run("book", "--gpus", "1", "--time", "2h")
    assert site.divvy.wait(site.divvy.submit("--gpus", "1", "--", "true"))["booking"] == 1
    site.divvy.run("pool", "gpu0", "off")
    until(lambda: site.bookings()[0]["allocations"][0]["gpu"] == 1, "it moves to gpu1")
    assert site.opens_its_gpu(site.divvy.submit("--gpus", "1", *PROBE))["booking"] == 1


def displaced(message):
    return [int(one) for one in re.findall(r"warning: booking (\d+) ", message)]


@pytest.mark.slow
def test_a_change_of_pool_or_mode_names_the_bookings_that_it_displaces(box):
    site, start = Site(box, gpus="a100-80gb:1"), in_hours(26)
    divvy = site.divvy
    site.book(start, "--gpus", "1", "--time", "1h", "--account", "course")
    site.book(start + HOUR, "--slice", "1g.10gb:2", "--time", "1h", "--weekly")
    layout = box.folder / "layout.yaml"
    layout.write_text("gpus: [{gpu: gpu0, mode: whole}]\n")
    for command, ids in (("mode gpu0 whole", [2]), ("mode gpu0 shared", [2]), ("mode all slices", [1]), ("mode gpu0 auto", []),
                         ("pool all slurm", [1, 2]), ("pool all queue", []), ("pool all off --when-free", [1, 2]),
                         ("pool all queue --when-free", []), (f"layout apply --yes {layout}", [2])):
        assert displaced(divvy.run(*command.split()).stderr) == ids, command
        until(lambda: [one["id"] for one in site.bookings() if one["at_risk"]] == ids, f"divvyd agrees after {command}")
    divvy.configure(CONFIG.replace("{default: {pool: queue", "{managed: yes, default: {pool: off"))
    said = divvy.run("reload").stderr
    assert displaced(said) == [1, 2] and "booking 1 for course (" in said and "cannot use gpu0 in pool off" in said


def test_a_drain_names_the_bookings_before_it_waits(box):
    site = Site(box, gpus="a100-80gb:1")
    site.book(in_hours(26), "--gpus", "1", "--time", "1h")
    job = site.divvy.submit("--gpus", "1", "--time", "1h", *PROBE)
    site.divvy.wait_state(job, "running")
    with subprocess.Popen([site.divvy.client, "pool", "all", "slurm", "--when-free"], env=site.divvy.env,
                          stderr=subprocess.PIPE, text=True) as drain:
        first = drain.stderr.readline()
        site.divvy.run("cancel", job)
        drain.communicate(timeout=PATIENCE)
    assert displaced(first) == [1] and drain.returncode == 0


def test_a_weekly_booking_keeps_its_local_time_across_daylight_saving_and_downtime(box):
    box.machine.env["TZ"] = "CET-1CEST,M3.5.0,M10.5.0/3"
    year = time.gmtime().tm_year + 1
    winter = calendar.timegm((year, 3, 10, 13, 0, 0))  # 14:00 CET
    site = Site(box, gpus="a100-80gb:1")
    site.go_to(winter - DAY)
    made = site.divvy.json("book", "--gpus", "1", "--from", f"{year}-03-10T14:00", "--time", "2h", "--weekly",
                           "--last", f"{year}-04-07")
    assert made["from_wall_us"] == winter * 10**6 and made["weekly"].endswith(" 14:00")
    site.divvy.kill()
    site.go_to(winter + 25 * DAY)
    site.divvy.start()
    summer = winter + 28 * DAY - HOUR
    until(lambda: site.bookings()[0]["from_wall_us"] == summer * 10**6, "the weeks that have passed are skipped")
    site.go_to(summer + 2 * HOUR)
    until(lambda: site.bookings() == [], "its last week is over")


@pytest.mark.root
@pytest.mark.slow
def test_users_book_only_within_their_limits(box):
    site = Site(box)
    hour = ("--from", "now+1h", "--time", "1h")
    assert "only operators may book" in site.refusal("--gpus", "1", *hour, user=USER)
    site.divvy.configure(CONFIG + "bookings: {per_user: 1, max_gpus: 0.5, max_time: 2h, max_ahead: 2d}")
    site.divvy.run("reload")
    for options, key in [(("--gpus", "1", *hour), "max_gpus"),
                         (("--slice", "2g.20gb:2", *hour), "max_gpus"),
                         (("--slice", "1g.10gb", "--time", "3h"), "max_time"),
                         (("--slice", "1g.10gb", "--time", "1h", "--from", "now+3d"), "max_ahead"),
                         (("--slice", "1g.10gb", *hour, "--weekly"), "bookings.weekly"),
                         (("--slice", "1g.10gb", *hour, "--for", "root"), "for another user")]:
        assert key in site.refusal(*options, user=USER), options
    made = site.divvy.json("book", "--slice", "3g.40gb", *hour, user=USER)
    assert (made["uid"], made["account"], made["for_account"]) == (USER, "lab", False)
    assert "per_user" in site.refusal("--slice", "1g.10gb", *hour, user=USER)
    assert "and operators may cancel" in site.refusal("cancel", made["id"], user=OTHER)
    assert "and operators may change" in site.refusal("change", made["id"], "--time", "30m", user=OTHER)
    for options, key in [(("--time", "+90m"), "max_time"), (("--from", "now+3d"), "max_ahead"),
                         (("--release-after", "0s"), "release_after")]:
        assert key in site.refusal("change", made["id"], *options, user=USER), options
    site.divvy.run("book", "change", made["id"], "--time", "2h", user=USER)
    site.divvy.configure(CONFIG)
    site.divvy.run("reload")
    site.divvy.run("book", "change", made["id"], "--time", "-1h", user=USER)
    assert "only operators may book" in site.refusal("change", made["id"], "--time", "+1m", user=USER)
    site.divvy.run("book", "cancel", made["id"], user=USER)
    assert site.bookings() == []


def test_a_job_for_a_booking_is_expected_to_start_in_it(box):
    site, start = Site(box, gpus="a100-80gb:1"), in_hours(1)
    site.book(start, "--gpus", "1", "--time", "3h", "--account", "course")
    request = ("--gpus", "1", "--time", "2h", "--account")
    assert site.divvy.json("submit", "--when", *request, "course")["expected_start_wall_us"] // 10**6 == start
    other, own = (site.divvy.submit(*request, account, *PROBE) for account in ("lab", "course"))
    assert site.divvy.show(other)["expected_start_wall_us"] / 1e6 > start + 3 * HOUR - MINUTE
    assert site.divvy.show(own)["expected_start_wall_us"] // 10**6 == start
    assert "it may use booking 1 from " in site.divvy.show(own)["reason"]
    site.go_to(start)
    assert site.opens_its_gpu(own)["booking"] == 1
    after = site.divvy.submit("--gpus", "1", "--time", "30m", "--account", "course", *PROBE)
    assert abs(site.divvy.show(after)["expected_start_wall_us"] / 1e6 - start - 2 * HOUR) < MINUTE
    last = site.divvy.submit("--gpus", "1", "--time", "30m", "--account", "course", *PROBE)
    (ahead,) = [one for one in site.divvy.json("why", last)["ahead"]["first"] if one["job"] == int(after)]
    assert abs(ahead["expected_start_wall_us"] / 1e6 - start - 2 * HOUR) < MINUTE


def test_a_change_of_a_booking_changes_no_time_limit(box):
    site = Site(box, "max_time: 3d", "a100-80gb:1")
    divvy = site.divvy

    def hours(job):
        return round(divvy.wait_state(job, "running")["limit_us"] / 1e6 / HOUR, 1)
    divvy.run("book", "--slice", "3g.40gb:2", "--time", "2d")
    site.book(time.time() + 2 * DAY + 2 * MINUTE, "--gpus", "1", "--time", "1h", "--account", "course")
    done = divvy.run("submit", "--slice", "3g.40gb", *PROBE)
    assert "without --time, it can be stopped after your booking" in " ".join(done.stderr.split())
    job = divvy.wait_state(done.stdout.strip(), "running")["id"]
    timed = divvy.submit("--slice", "3g.40gb", *PROBE)
    divvy.run("change", timed, "--time", "5h")
    assert (hours(job), hours(timed)) == (72, 5)
    divvy.run("book", "cancel", 2)
    divvy.submit("--gpus", "1", "--time", "1h", *PROBE)  # its reservation is the holder's own

    assert "1 running job continues beyond the booking" in divvy.run("book", "change", 1, "--time", "+2h").stdout
    assert f"cannot move while job {job} runs" in site.refusal("change", 1, "--from", "now+1d")
    assert "2 running jobs continue" in divvy.run("book", "change", 1, "--time", "1h").stdout
    assert (hours(job), hours(timed)) == (72, 5)


def test_a_job_that_never_fits_between_the_weeks_is_told_what_does(box):
    site = Site(box, "max_time: 7d")
    site.book(in_hours(48), "--slice", "1g.10gb:14", "--time", "90m", "--weekly", "--account", "course")
    done = site.divvy.run("submit", "--gpus", "1", "--time", "7d", *PROBE)
    job = done.stdout.strip()
    assert f"#{job} can never start" in done.stderr and "at most 6d22h25m" in done.stderr
    assert "it can never start" in site.divvy.json("why", job)["summary"]
    (brief,) = site.divvy.ask("GET", "/v1/jobs?brief=true")[1]["jobs"]
    assert [clause["code"] for clause in brief["reason_facts"]] == ["booked", "recurring"]
    assert site.follow(done.stderr).stderr == ""
    assert site.divvy.show(job)["expected_start_wall_us"] and "never" not in site.divvy.show(job)["reason"]


def test_a_job_that_never_fits_between_scheduled_replicas_is_told_so(box):
    site = Site(box, gpus="a100-80gb:1")
    rises, falls = (local(in_hours(hours))[-5:] for hours in (2, 14))
    site.divvy.run("service", "start", "chat", "--slice", "3g.40gb", "--replicas", "0", "--at", f"{rises}=1",
                   "--at", f"{falls}=0", "--", "sh", "-c", "exec sleep 600", "{port}")
    done = site.divvy.run("submit", "--gpus", "1", "--time", "1d", *PROBE)
    assert "can never start" in done.stderr and "service chat unless its time limit is at most 11h" in done.stderr
    assert site.follow(done.stderr).stderr == ""


@pytest.mark.parametrize("limit", [(), ("--time", "1d")], ids=["no time", "too long"])
def test_a_member_of_two_accounts_is_told_about_the_idle_booking(box, limit):
    site = Site(box, "default_time: 1d", "a100-80gb:1")
    site.divvy.run("book", "--gpus", "1", "--time", "90m", "--account", "course")
    site.divvy.submit("--gpus", "1", "--time", "1d", *PROBE)
    done = site.divvy.run("submit", "--gpu-mem", "8G", "--array", "0-1", *limit, *PROBE)
    job, said = done.stdout.strip(), " ".join(done.stderr.split())
    assert f"divvy change {job} --account course" in said and ("course --time 1h2" in said) == bool(limit)
    site.follow(site.divvy.json("why", job)["summary"])
    assert site.divvy.wait_state(job, "running")["booking"] == 1


def test_a_class_is_extended_moved_and_skipped_unless_that_conflicts(box):
    site, start = Site(box, gpus="a100-80gb:1"), in_hours(26)
    divvy = site.divvy

    def times():
        one = next(one for one in site.bookings() if one["id"] == 1)
        return one["from_wall_us"] // 10**6 - start, one["until_wall_us"] // 10**6 - start
    site.book(start, "--gpus", "1", "--time", "1h", "--weekly", "--account", "course", "--release-after", "40m")
    site.book(start + 90 * MINUTE, "--gpus", "1", "--time", "1h")
    before = site.bookings()
    refusal = site.refusal("change", 1, "--time", "2h", "--once")
    assert "can be extended by at most 30m" in refusal and "(booking 2)" in refusal
    assert "next free time" in site.refusal("change", 1, "--from", local(start + 2 * HOUR))
    assert "no occurrence left" in site.refusal("skip", 1, local(start + DAY)[:10])
    assert "is not weekly" in site.refusal("skip", 2)
    assert site.bookings() == before
    assert "then weekly from" in site.follow(refusal).stdout and times() == (0, 90 * MINUTE)
    divvy.run("book", "change", 1, "--from", local(start - HOUR)[-5:])
    assert times() == (-HOUR, 0)

    holiday = local(start + 7 * DAY)[:10]
    divvy.run("book", "skip", 1, holiday)
    assert f"weekly, except {holiday}" in divvy.run("book").stdout
    site.go_to(start - HOUR)
    until(lambda: site.bookings()[0]["begun_wall_us"], "the booking begins")
    site.go_to(start - 30 * MINUTE)
    assert divvy.wait(divvy.submit("--gpus", "1", "--account", "course", "--", "true"))["booking"] == 1
    site.go_to(start)
    until(lambda: times()[0] > 13 * DAY, "the holiday is left out")


def test_a_new_time_of_day_keeps_the_weekday_and_adds_no_class(box):
    site, start = Site(box, gpus="a100-80gb:1"), in_hours(26)
    divvy = site.divvy

    def move(seconds):
        return divvy.json("book", "change", 1, "--from", local(seconds)[-5:])
    last = local(start + 30 * DAY)[:10]
    site.book(start, "--gpus", "1", "--time", "1h", "--weekly", "--last", last)
    assert f"weekly until {last}" in on_terminal([divvy.client, "book", "list"], divvy.env)
    divvy.run("book", "change", 1, "--from", local(start + DAY), "--once")
    start += HOUR
    assert move(start)["from_wall_us"] // 10**6 == start

    site.go_to(start)
    until(lambda: site.bookings()[0]["begun_wall_us"], "the booking begins")
    assert divvy.wait(divvy.submit("--gpus", "1", "--", "true"))["booking"] == 1
    for hours in (2, -1):
        moved = move(start + hours * HOUR)
        assert moved["from_wall_us"] // 10**6 == start
        assert local(moved["resumes_wall_us"] // 10**6) == local(start + 7 * DAY + hours * HOUR)


@pytest.mark.slow
def test_a_changed_booking_survives_a_crash_and_is_undone_by_a_restore(box):
    site = Site(box)
    divvy = site.divvy
    site.book(in_hours(2), "--gpus", "1", "--time", "1h", "--weekly")
    before = site.bookings()
    copy = divvy.run("backup", "create").stdout.strip()
    divvy.run("book", "skip", 1)
    divvy.run("book", "change", 1, "--time", "2h", "--once")
    changed = site.bookings()
    divvy.kill()
    divvy.start()
    assert site.bookings() == changed != before
    assert "gets its earlier times back" in divvy.run("backup", "restore", "--yes", copy).stdout
    assert site.bookings() == before


def test_a_change_says_what_it_drops(box):
    site, start = Site(box, gpus="t4"), in_hours(26)
    last = local(start + 29 * DAY)[:10]
    said = on_terminal([site.divvy.client, "book", "--from", local(start), "--gpus", "1", "--time", "1h", "--weekly",
                        "--last", last], site.divvy.env)
    assert f"weekly until {last}." in said and "unused 15m after the start" in said
    assert "from 5 to 4" in site.divvy.run("book", "change", 1, "--from", local(start + 3 * DAY)).stdout
    assert not site.divvy.json("book", "change", 1, "--from", local(start + 4 * DAY), "--once").get("note")
    assert "changed time is dropped; unskip books it" in site.divvy.run("book", "skip", 1).stdout
    assert not site.divvy.json("book", "skip", 1).get("note")


@pytest.mark.slow
def test_a_gpu_can_be_booked_while_it_is_partitioned_for_a_skipped_class(box):
    site, start = Site(box, gpus="a100-80gb:1"), in_hours(2)
    site.book(start, "--slice", "1g.10gb:7", "--time", "1h", "--weekly")
    site.machine.sim("answer", "all", "nvmlDeviceCreateGpuInstanceWithPlacement=delay:1000")
    site.go_to(start - 110)
    until(lambda: site.bookings() and site.slices(), "the partitioning has begun")
    site.divvy.run("book", "skip", 1)
    site.book(start + HOUR, "--gpus", "1", "--time", "1h")
    assert site.divvy.json("book", "unskip", 1)["from_wall_us"] == start * 10**6
    site.go_to(start)
    job = site.divvy.submit("--slice", "1g.10gb", "--time", "30m", *PROBE)
    site.machine.sim("answer", "all", "none")
    assert site.opens_its_gpu(job)["booking"] == 1


def test_a_moved_week_cannot_be_unskipped_after_its_usual_time(box):
    site, start = Site(box, gpus="t4"), in_hours(2)
    site.book(start, "--gpus", "1", "--time", "1h", "--weekly")
    site.divvy.run("book", "change", 1, "--from", local(start + DAY), "--once")
    site.go_to(start + DAY - HOUR)
    assert "its usual time has passed" in site.divvy.json("book", "skip", 1)["note"]
    assert "needs a new booking" in site.refusal("unskip", 1)
    assert site.book(start + DAY, "--gpus", "1", "--time", "1h")["id"] == 2


def test_bookings_return_when_a_wrong_clock_is_corrected(box):
    site, start = Site(box, gpus="t4:4"), in_hours(26)
    for options in ["--weekly", "--last", local(start + 90 * DAY)[:10]], ["--weekly"], [], ["--weekly"]:
        site.book(start, "--gpus", "1", "--time", "1h", *options)
    site.divvy.run("book", "skip", 2)
    before = site.bookings()
    site.clock.put_forward(364 * DAY)
    until(lambda: {one["id"] for one in site.bookings()} == {2, 4}, "two are over")
    site.divvy.run("book", "cancel", 4)
    site.divvy.kill()
    site.divvy.start()
    site.clock.put_forward(0)
    until(lambda: len(site.bookings()) == 3, "they are back")
    assert site.bookings() == [one for one in before if one["id"] != 4]
