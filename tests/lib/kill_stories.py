"""kill_stories.py - what is going on when something is killed.

A story is a generator on a World: what comes before its `yield` happens in
peace, what comes after is killed into, at every point that it passes. It says
what each job should come to (World.job) and leaves the waiting and the
checking to others. To have a feature killed into, add a story.
"""
import contextlib
import json
import select
import sys

import harness
import kill_world
import pausing
import vgpu_host
from clocks import BothClocks
from gpu_holders import in_mig_mode
from services import HeldRequest, Service, connect, free_port
from stand_in import Services

PROBE = harness.PROGRAMS / "divvy-probe"
STORIES = {}


def story(passes=8, **world):
    """
    How many passes of one point are killed at (and the last one, too), and the
    arguments of its World.
    """
    def add(function):
        STORIES[function.__name__] = (function, passes, world)
        return function
    return add


@story()
def cut(w):
    """A slice of a card that has never been cut; the job uses it and fails in its own way."""
    yield
    w.job("cut", "--slice", "2g.20gb", body=f"{PROBE} --seconds 0 >/dev/null; exit 7",
          states=["failed"], exits=7)


@story()
def idle_slice(w):
    """The slice is there already."""
    w.job("before", "--slice", "2g.20gb")
    w.settle()
    yield
    w.job("again", "--slice", "2g.20gb", body=f"exec {PROBE} --seconds 0")


@story()
def lease(w):
    """Somebody else's slice: cut once, there as long as he wants it, and free for a job afterwards."""
    yield
    mine = w.leased("4711", request={"kind": "slices", "profile": "2g.20gb"})
    again = w.leased("4711", request={"kind": "slices", "profile": "2g.20gb"})
    assert (again["id"], again["parts"]) == (mine["id"], mine["parts"]) and mine["parts"][0]["uuid"]
    assert len(w.rows("SELECT id FROM leases")) == 1
    beside = w.job("beside", "--slice", "1g.10gb")
    w.reach(beside, "completed")
    w.give_back(mine)
    w.job("after", "--gpus", "1", body=f"exec {PROBE} --seconds 0")
    assert w.rows("SELECT id FROM leases") == []


@story(passes=4, config=kill_world.CONFIG + "default_time: 10m\n")
def booking(w):
    """A booking is made once, its slices are created, a job runs in it, and cancelling it frees the GPU."""
    def bookings():
        return w.insist(lambda: ask("GET", "/v1/bookings"))[1]["bookings"]

    def ask(method, path, body=None):
        try:
            return w.ask(method, path, json.dumps(body or {}))
        except OSError:
            return None

    def book():
        return bookings() or (ask("POST", "/v1/bookings", {"count": 2, "profile": "3g.40gb", "length_us": 3600 * 10**6})
                              and bookings())
    yield
    (made,) = w.until(book, "the booking is made")
    w.until(lambda: [len(gi["compute_instances"]) for gi in w.box.machine.status()["cards"][0]["gpu_instances"]] == [1, 1],
            "its slices exist", every=0.05)
    inside = w.job("inside", "--slice", "3g.40gb", body=f"exec {PROBE} --seconds 0")
    w.settle()
    assert w.insist(lambda: ask("GET", f"/v1/jobs/{inside.id}"))[1]["booking"] == made["id"]
    assert sorted(one["state"] for one in bookings()[0]["allocations"]) == ["unused", "used"]
    w.until(lambda: ask("DELETE", f"/v1/bookings/{made['id']}") and not bookings(), "it is cancelled")
    w.job("after", "--slice", "7g.80gb")


@story()
def whole_card(w):
    """A whole card out of one with idle slices: they go, and MIG with them."""
    w.job("first", "--slice", "3g.40gb")
    w.job("second", "--slice", "1g.10gb")
    w.settle()
    yield
    w.job("whole", "--gpus", "1", body=f"exec {PROBE} --seconds 0")


@story(passes=4)
def mig_given_back(w):
    """divvyd remembers that a job enabled MIG, and disables it when the GPU is meant to be whole."""
    yield
    w.reach(w.job("sliced", "--slice", "2g.20gb"), "completed")
    w.until(lambda: w.divvy.run("mode", "gpu0", "whole", check=False).returncode == 0, "the mode is set")
    w.until(lambda: not in_mig_mode(w.box.machine), "MIG is off", every=0.05)
    w.job("whole", "--gpus", "1", body=f"exec {PROBE} --seconds 0")
    w.settle()
    w.until(lambda: w.divvy.run("mode", "gpu0", "auto", check=False).returncode == 0, "the mode is auto again")


@story(passes=4, cards="rtx4090:1 --driver 615.71.09", config=kill_world.CONFIG.replace("auto", "shared"))
def shared_card(w):
    """Three want a share, and two fit; then somebody wants it whole."""
    body = f"until [ -e {w.out}/go ]; do sleep 0.02; done; exec {PROBE} --mem 1G --seconds 0"
    w.until(lambda: "gpu0 is shared;" in w.divvy.said(), "the driver was asked for limits")
    there = w.job("there", "--gpu-mem", "9G", body=body)
    w.reach(there, "running")
    yield
    w.job("beside", "--gpu-mem", "9G", body=body)
    w.job("waits", "--gpu-mem", "9G", body=body)
    w.job("whole", "--gpus", "1", body=f"exec {PROBE} --seconds 0")
    (w.out / "go").touch()


@story(passes=2, cards="rtx4090:1", config=kill_world.CONFIG.replace("auto", "shared"))
def mps_server(w):
    """The server passes the points of a job directory first. The job ends only once it has been a client."""
    yield
    job = w.job("client", "--mps", "--gpu-mem", "2G",
                body=f"{PROBE} --quiet --mem 1G --seconds 0 & wait\n"
                     'until grep -q "NEW CLIENT $! " $CUDA_MPS_PIPE_DIRECTORY.log/control.log; do sleep 0.02; done')
    w.reach(job, *harness.ENDED)
    w.until(lambda: not list((w.divvy.root / "run/divvy/mps/attempts").iterdir()), "the server is gone")


@story(passes=4, cards="rtx4090:1 --driver 615.71.09",
       config=kill_world.CONFIG.replace("auto", "shared") + "sharing: {borrow_grace: 0s}\n")
def growing_shares(w):
    """One share is resized and then fills its new size; another loses the memory that it borrowed."""
    w.until(lambda: "gpu0 is shared;" in w.divvy.said(), "the driver was asked for limits")
    resized = w.job("resized", "--gpu-mem", "2G", body=f"until [ -e {w.out}/go ]; do sleep 0.02; done\n"
                    f"until {PROBE} --mem 4G --seconds 0; do sleep 0.1; done")
    w.job("borrower", "--gpu-mem", "2G", "--gpu-mem-max", "16G", "--no-requeue", states=["preempted"],
          body=f"exec {PROBE} --mem 12G --seconds 600")
    w.reach(resized, "running")
    w.until(lambda: any(p["memory_bytes"] > 12 << 30 for p in w.box.machine.status()["cards"][0]["processes"]),
            "the memory is borrowed")
    yield

    def resize():
        done = w.divvy.run("change", resized.id, "--gpu-mem", "6G", check=False)
        w.refusal = done.stderr.strip()
        if done.returncode:
            w.gone()
        return done.returncode == 0 or None
    w.insist(resize)
    w.reach(w.job("waits", "--gpu-mem", "15G", body=f"exec {PROBE} --mem 14G --seconds 0"), "completed")
    (w.out / "go").touch()


@story()
def cancel_pending(w):
    """Cancelled while another job has the card."""
    other = w.job("other", "--gpus", "1", body=f"until [ -e {w.out}/go ]; do sleep 0.02; done")
    w.reach(other, "running")
    yield
    w.cancel(w.job("waits", "--gpus", "1", states=["cancelled"]))
    (w.out / "go").touch()


@story()
def cancel_preparing(w):
    """Cancelled while its slices are cut: each step takes a while."""
    w.box.machine.sim("fault", "gpu0", "slow:5")
    yield
    job = w.job("cut", "--slice", "1g.10gb", states=["cancelled", "completed"])
    w.reach(job, "preparing")
    w.cancel(job)
    w.box.machine.sim("fault", "gpu0", "none")


@story()
def cancel_running(w):
    """Cancelled while it runs, with a child of its own that would stay."""
    w.job("before", "--slice", "1g.10gb")
    w.settle()
    yield
    job = w.job("runs", "--slice", "1g.10gb", states=["cancelled"],
                body="sleep 600 & sleep 600; wait")
    w.reach(job, "running")
    w.cancel(job)


@story()
def time_limit(w):
    """Longer than it may."""
    w.job("before", "--slice", "1g.10gb")
    w.settle()
    yield
    w.job("long", "--slice", "1g.10gb", "--time", "1s", body="sleep 600", states=["timeout"])


@story()
def failing_cut(w):
    """The second step fails, what was done is undone, and the job waits its turn again."""
    w.job("before", "--slice", "1g.10gb")
    w.settle()
    w.box.machine.sim("fault", "gpu0", "create-fails:2")
    w.cuts_may_fail = True
    yield
    job = w.job("fails", "--slice", "2g.20gb", states=["cancelled", "completed"])
    w.until(lambda: w.rows("SELECT 1 FROM attempts WHERE ended_wall_us > 0 AND job_id = ?",
                           job.id)
            or w.state(job) in harness.ENDED, "the cut failed or went through")
    w.cancel(job)


@story(passes=3)
def owner_is_told(w):
    """The end of a job enters another one; each runs once."""
    yield
    w.job("told", "--on-start", "true", "--on-end", "true", body="exit 3", states=["failed"], exits=3)


@story(passes=1)
def hook_is_told(w):
    """event_hook is told of each start and end at most once, and keeps no job waiting."""
    hook = w.divvy.root / "etc/event"
    hook.write_text(f'#!/bin/sh\necho "$DIVVY_EVENT $DIVVY_JOB_ID.$DIVVY_ATTEMPT" >> {w.out}/events\n'
                    "sleep 0.3\n")
    hook.chmod(0o755)
    w.divvy.stop()
    w.divvy.configure(f"{kill_world.CONFIG}event_hook: {hook}\nevent_time: 2s\n")
    w.start()
    yield
    w.job("first", "--slice", "1g.10gb", body="true")
    w.job("second", "--slice", "1g.10gb", body="exit 3", states=["failed"], exits=3)


@story(passes=2)
def monitor_is_stopped(w):
    """One that has the cards open is stopped while a mode is changed, and runs afterwards."""
    services = Services(w.box, "dcgm")
    w.divvy.stop()
    w.divvy.configure(f"{kill_world.CONFIG}mode_services: [dcgm]\n"
                      f"maintenance: {{command: {services.command}}}\n")
    w.start()
    try:
        yield
        w.job("cut", "--slice", "1g.10gb")
        w.settle()
        w.until(lambda: services.run("dcgm"), "the monitor runs again", every=0.2)
    finally:
        services.end()


@story(passes=3)
def dependencies(w):
    """One fails; who needs it to complete is cancelled, who needs it to fail runs."""
    first = w.job("first", "--hold", body="exit 3", states=["failed"], exits=3)
    yield
    w.job("never", "--dependency", f"afterok:{first.id}", states=["cancelled"])
    w.job("then", "--dependency", f"afternotok:{first.id}")
    w.act(first, "release")


@story(passes=3)
def array(w):
    """Three tasks, one at a time, and one that waits for all of them."""
    yield
    sweep = w.job("sweep", "--array", "0-2%1", tasks=3, line="$DIVVY_ARRAY_INDEX")
    sweep.may_skip_tasks = True  # one of them is lost with its supervisor
    w.job("after", "--dependency", f"afterany:{sweep.id}")


@story(passes=3)
def requeue(w):
    """A job that runs is put back into the queue, and is through the second time."""
    job = w.job("again", "--slice", "1g.10gb", tasks=2, line="$DIVVY_ATTEMPT",
                body="[ $DIVVY_ATTEMPT != $DIVVY_JOB_ID.1 ] || sleep 600")
    job.may_skip_tasks = True  # asked for twice, when the first answer was lost
    job.may_run_again = True
    w.reach(job, "running")
    yield
    w.act(job, "requeue")


@story(passes=2)
def retry(w):
    """A job fails every time: it is retried exactly once."""
    yield
    job = w.job("retried", "--retries", "1", tasks=2, line="$DIVVY_ATTEMPT", body="exit 7", states=["failed"], exits=7)
    job.may_skip_tasks = True  # an attempt that is lost before its command runs uses up the retry too
    job.may_run_again = True
    w.reach(job, "failed", "lost")
    assert w.rows("SELECT attempt FROM jobs WHERE id = ?", job.id)[0]["attempt"] == 2


@story(passes=3)
def directory_away(w):
    """A job's directory is missing at its first try. It runs once when that is back."""
    home = w.box.folder / "home"
    home.mkdir()
    job = w.job("away", "--hold", "--chdir", str(home), "--slice", "1g.10gb")
    home.rmdir()
    yield
    w.act(job, "release")
    w.until(lambda: w.state(job) in harness.ENDED or
            w.rows("SELECT id FROM jobs WHERE id = ? AND facts LIKE '%start_failed%'", job.id), "it was tried")
    home.mkdir()
    w.act(job, "release")


@story()
def two_tasks(w):
    """Two slices, a task on each."""
    yield
    w.job("pair", "--slice", "1g.10gb:2", tasks=2, body=f"exec {PROBE} --seconds 0")


@story(passes=2)
def queue_of_four(w):
    """More than the card can take at once."""
    yield
    for i in range(4):
        w.job(f"job{i}", "--slice", "3g.40gb")


@story(passes=2)
def batch(w):
    """Many of one file: all are there or none, and each runs once."""
    yield
    w.batch(*(f"line{i}" for i in range(5)))


@story(passes=2)
def steps(w):
    """A script of two slices that starts a process on each with srun."""
    yield
    job = w.job("steps", "--slice", "1g.10gb:2", "--srun", "each", tasks=3,
                body=f"srun sh -c 'echo step$DIVVY_TASK_ID >> {w.out}/steps.lines' && "
                     f"[ $(wc -l < {w.out}/steps.lines) = 3 ]")
    job.may_skip_tasks = True  # lost with its supervisor, before or after they began


@story()
def run_client(w):
    """divvy run: the client talks to divvyd and then to the supervisor."""
    w.job("before", "--slice", "1g.10gb")
    w.settle()
    yield
    w.attach("attached", "--slice", "1g.10gb", body="echo hello; exit 5", states=["failed"], exits=5)
    w.see_off("attached")


@story(passes=4)
def restart(w):
    """divvyd is killed with a job running and one waiting, and comes back."""
    runs = w.job("runs", "--slice", "7g.80gb", body=f"until [ -e {w.out}/go ]; do sleep 0.02; done")
    w.reach(runs, "running")
    w.job("waits", "--slice", "1g.10gb")
    yield
    w.kill_daemon()
    w.answering()
    (w.out / "go").touch()


@story()
def restart_in_a_cut(w):
    """divvyd dies between two steps, and what became of them is looked up."""
    yield
    w.arm("STEP_SENT", 2)
    w.job("cut", "--slice", "4g.40gb", states=["failed"], body="exit 3", exits=3)


@story()
def ended_meanwhile(w):
    """The job ends while no divvyd is there."""
    job = w.job("runs", "--slice", "1g.10gb", states=["failed"], exits=9,
                body=f"until [ -e {w.out}/go ]; do sleep 0.02; done; exit 9")
    w.reach(job, "running")
    yield
    w.kill_daemon()
    (w.out / "go").touch()
    harness.until(lambda: w.supervisors() == [], "its supervisor ended")


def laid_out(w, *slices):
    """Until the driver has these GPU instances on gpu0, (start, profile) each."""
    w.until(lambda: w.places() == [(0, *one) for one in slices], f"{slices}, not {w.places()}")


@story()
def layout(w):
    """A card with an idle slice is laid out; what stays keeps its place, and a job uses it."""
    w.job("before", "--slice", "3g.40gb")
    w.settle()
    yield
    w.lay_out("cards: [{card: gpu0, mode: slices, slices: [1g.20gb@0, 2g.20gb@2, 3g.40gb@4]}]")
    laid_out(w, (0, "1g.20gb"), (2, "2g.20gb"), (4, "3g.40gb"))
    w.job("after", "--slice", "2g.20gb", body=f"exec {PROBE} --seconds 0")


@story(passes=4)
def kept_layout(w):
    """The machine reboots under a layout that is kept."""
    w.lay_out("cards: [{card: gpu0, mode: slices, slices: [2g.20gb@0, 3g.40gb@4]}]")
    yield
    w.kill_daemon()
    w.box.machine.sim("reboot")
    w.answering()
    laid_out(w, (0, "2g.20gb"), (4, "3g.40gb"))


@story(passes=4)
def command_cut_short(w):
    """A command without a daemon dies in the middle, and divvyd finishes what it began."""
    w.lay_out("cards: [{card: gpu0, mode: auto, slices: [2g.20gb@0, 1g.10gb@3]}]")
    yield
    w.kill_daemon()
    w.arm("APPLY_DONE", 3)
    wish = w.wish("cards: [{card: gpu0, mode: auto, slices: [1g.20gb@0, 3g.40gb@4]}]")
    w.divvy.run("layout", "apply", wish, "--yes", env={"DIVVY_KILL": str(w.kill)}, check=False)
    w.answering()
    laid_out(w, (0, "1g.20gb"), (4, "3g.40gb"))
    w.lay_out(wish.read_text())
    laid_out(w, (0, "1g.20gb"), (4, "3g.40gb"))


@story(passes=4)
def asked_for_a_reboot(w):
    """A guest's card: a command stores its mode, divvyd takes that over and goes on after the reboot."""
    yield
    w.box.machine.sim("fault", "gpu0", "passthrough")
    w.kill_daemon()
    wish = w.wish("cards: [{card: gpu0, mode: slices, slices: [2g.20gb@0, 3g.40gb@4]}]")
    done = w.divvy.run("layout", "apply", wish, "--yes", check=False)
    assert done.returncode == 14, done.stderr
    w.answering()
    w.until(lambda: not (w.divvy.root / "var/lib/divvy/reboot.json").exists(), "it is taken over")
    w.kill_daemon()
    w.box.machine.sim("reboot")
    w.answering()
    laid_out(w, (0, "2g.20gb"), (4, "3g.40gb"))


@story(passes=2, config=kill_world.CONFIG + "health: {resets: on}\n")
def ill_card(w):
    """Its memory fails under a job: he stays, nobody new comes, and it is reset when he has gone."""
    there = w.job("there", "--slice", "1g.10gb", body=f"until [ -e {w.out}/go ]; do sleep 0.02; done")
    w.reach(there, "running")
    yield
    w.box.machine.sim("fault", "gpu0", "ecc:1", "xid:95")
    w.until(lambda: w.rows("SELECT 1 FROM faults WHERE kind = 'xid'"), "it is known")
    whole = w.job("whole", "--gpus", "1", body=f"exec {PROBE} --seconds 0")
    (w.out / "go").touch()
    w.reach(whole, "completed")
    assert w.box.machine.status()["cards"][0]["faults"] == "", "it was not reset"


@story(passes=4)
def maintenance(w):
    """The driver is loaded anew while Divvy has let go of it, and the layout comes back."""
    w.lay_out("cards: [{card: gpu0, mode: slices, slices: [2g.20gb@0, 3g.40gb@4]}]")
    yield
    w.maintain("begin", "away")
    w.box.machine.sim("reload", "--kill")
    w.maintain("end", "none")
    laid_out(w, (0, "2g.20gb"), (4, "3g.40gb"))
    w.job("after", "--slice", "3g.40gb", body=f"exec {PROBE} --seconds 0")


@story(passes=2)
def planned_maintenance(w):
    """Planned, kept through it, and taken back: a long job waits for that, a short one does not."""
    yield
    w.plan_maintenance(True)
    w.job("short", "--gpus", "1", "--time", "1m")
    w.job("late", "--gpus", "1", "--time", "3h")
    w.plan_maintenance(False)


CLASSES = kill_world.CONFIG + """\
qos:
  urgent: {priority: 10, preempts: [spare, patient]}
  spare: {preempt: requeue}
  patient: {preempt: "signal:USR1", grace: 1h}
"""


def goes_and_comes_again(w, qos, body):
    """A job of this class makes room for an urgent one, and runs again."""
    job = w.job("spare", "--gpus", "1", "--qos", qos, tasks=2, line="$DIVVY_ATTEMPT",
                body=f"[ $DIVVY_ATTEMPT != $DIVVY_JOB_ID.1 ] || {body}")
    job.may_skip_tasks = True  # lost with its supervisor, before or after it went
    job.may_run_again = True
    w.reach(job, "running")
    return job


@story(passes=3, config=CLASSES)
def preemption(w):
    """A job is put back for one of a class that may push it out."""
    goes_and_comes_again(w, "spare", "sleep 600")
    yield
    w.job("urgent", "--gpus", "1", "--qos", "urgent")


@story(passes=3, config=CLASSES)
def preemption_with_a_checkpoint(w):
    """The same, with a signal first; it ends by that, and not after the grace of an hour."""
    goes_and_comes_again(w, "patient",
                         "{ trap 'exit 0' USR1; while :; do sleep 0.02; done; }")
    yield
    w.job("urgent", "--gpus", "1", "--qos", "urgent")


@story(passes=6, cards=f"rtx4090:1 --driver {pausing.DRIVER}",
       config=kill_world.CONFIG + pausing.QOS + "node: {memory: 512G}\n")
def pauses(w):
    """A job leaves its GPU for its owner, and then for an urgent job. Neither guest would fit beside it."""
    def has_gpu():
        return w.state(job) in harness.ENDED or not w.insist(shown).get("paused")

    def shown():
        with contextlib.suppress(OSError):
            return w.ask("GET", f"/v1/jobs/{job.id}")[1]
    w.lends_gpus = True
    pausing.set_free_ram(w.box)
    w.until(lambda: pausing.proofs(w.divvy)[0]["result"] == "ok", "a pause is proven")
    job = w.job("training", "--gpus", "1", body=f"until [ -e {w.out}/go ]; do sleep 0.05; done | "
                f"{PROBE} --mem 16G --pattern --until-eof >{w.out}/ready")
    w.until(lambda: (w.out / "ready").exists() and "ready" in (w.out / "ready").read_text(), "it has its memory")
    w.reach(job, "running")
    guest = f"exec {PROBE} --mem 16G --pattern --seconds 0"
    yield
    w.act(job, "pause")
    w.reach(w.job("guest", "--gpus", "1", body=guest))
    w.act(job, "resume")
    w.until(has_gpu, "it is back")
    w.reach(w.job("urgent", "--gpus", "1", "--qos", "urgent", body=guest))
    (w.out / "go").touch()


def resumable_job(w, name, body=None):
    """It saves on SIGTERM and exits with 0, and completes once the file `go` exists."""
    job = w.job(name, "--resumable", "--gpu-mem", "8G", "--time", "1d", line="$DIVVY_ATTEMPT", tasks=2,
                body=body or f"trap 'exit 0' TERM; until [ -e {w.out}/go ]; do sleep 0.02; done")
    job.may_skip_tasks = job.may_run_again = True
    w.reach(job, "running")
    return job


def await_moves(w, waiting, *jobs):
    """Each job runs again beside the waiting one, unless its supervisor was killed."""
    def has_settled(job):
        row, = w.rows("SELECT state, (SELECT max(attempt) FROM attempts WHERE job_id = id) AS attempt"
                      " FROM jobs WHERE id = ?", job.id)
        return row["state"] in harness.ENDED or row["state"] == "running" and row["attempt"] > 1
    w.reach(waiting, "running")
    w.until(lambda: all(map(has_settled, jobs)), "the jobs have moved")
    w.until(lambda: not w.rows("SELECT 1 FROM meta WHERE key = 'move'"), "the claim is over")
    (w.out / "go").touch()


@story(passes=4)
def move_down(w):
    """A resumable job has the whole GPU, and restarts on a smaller slice for a job that waits."""
    job = resumable_job(w, "training")
    yield
    await_moves(w, w.job("light", "--gpu-mem", "8G", body=f"until [ -e {w.out}/go ]; do sleep 0.02; done"), job)


@story(passes=4, cards="a100-80gb:2")
def move_together(w):
    """Two resumable jobs have a GPU each, and continue on one for a job that needs a whole GPU."""
    jobs = [resumable_job(w, name) for name in ("first", "second")]
    yield
    await_moves(w, w.job("whole", "--gpus", "1", body=f"until [ -e {w.out}/go ]; do sleep 0.02; done"), *jobs)


@story(passes=8, cards="a100-80gb:2", config=kill_world.CONFIG.replace("kill_wait: 1s", "kill_wait: 2m"))
def move_up(w):
    """A resumable job shares a GPU while the other comes free. MIG is enabled there, and the job moves."""
    clocks = BothClocks(w.box)
    w.clock_jumps = True
    w.divvy.stop()
    w.start()
    whole = w.job("whole", "--gpus", "1", body=f"until [ -e {w.out}/free ]; do sleep 0.02; done")
    light = w.job("light", "--slice", "3g.40gb", body=f"until [ -e {w.out}/go ]; do sleep 0.02; done")
    w.reach(whole, "running")
    w.reach(light, "running")
    program = harness.SOURCE / "tests/lib/resuming_program.py"
    job = resumable_job(w, "training", f"cd {w.out}; ln -sf go a.done; exec {sys.executable} -S {program} a")
    (w.out / "free").touch()
    w.reach(whole, "completed")
    w.until(lambda: any(gpu["processes"] for gpu in w.divvy.json("gpus")["cards"]), "divvyd has seen its process")
    yield
    clocks.skip_boot_time(1800)
    w.job("wakes")
    await_moves(w, light, job)


def service_view(w, service):
    """None while divvyd is away, and {} if there is no such service."""
    try:
        status, view = w.ask("GET", f"/v1/services/{service.name}")
    except OSError:
        return None
    return view if status == 200 else {}


def service_command(w, service, done, *words):
    """Runs `divvy service WORDS` until done(view), which is also how a lost response shows."""
    def attempt():
        view = service_view(w, service)
        if view is not None and not done(view):
            w.refusal = w.divvy.run("service", *words, check=False).stderr
        return True if view is not None and done(view) else None
    w.insist(attempt)


def remove_service(w, service):
    service_command(w, service, lambda view: view.get("state") in (None, "removing"), "remove", service.name)
    w.until(lambda: service_view(w, service) == {}, "the service is gone", every=0.05)
    assert not service.directory.exists()


@story(passes=8)
def service_update(w):
    """A rolling restart with a spare slice: both replicas stay linked, and an open request is not cut."""
    chat = Service(w.divvy, "chat").apply(replicas=2, slice="2g.20gb")
    old = chat.wait_ready(2)
    stream = HeldRequest(old[0]["socket"])

    def reaches(states):
        assert len(chat.links()) >= 2 and chat.get().status == 200
        view = service_view(w, chat)
        return view and [(r["version"], r["state"]) for r in view["replicas"]] == states
    yield
    service_command(w, chat, lambda view: view["version"] == 2, "restart", "chat")
    draining = [(1, "draining"), (2, "ready"), (1, "ready"), (2, "waiting")]
    w.until(lambda: reaches(draining), "the first one drains", every=0.05)
    chat.set("release")
    assert stream.completes()
    w.until(lambda: reaches([(2, "ready")] * 2), "both are replaced", every=0.05)
    remove_service(w, chat)


def ask_endpoint(w, port):
    """One request, without a retry. divvyd is started again while it is held."""
    with contextlib.closing(connect(port)) as client:
        client.request("GET", "/")
        w.until(lambda: select.select([client.sock], [], [], 0)[0], "the request is answered", every=0.05)
        response = client.getresponse()
        return response.status, json.loads(response.read())


@story(passes=8)
def service_sleep(w):
    """A service goes to sleep and frees its GPU; the next request is held, and answered by one new replica."""
    keys = {"slice": "7g.80gb", "listen": free_port()}
    chat = Service(w.divvy, "chat").apply(**keys)
    (old,) = chat.wait_ready(1)
    endpoint = chat.view()["endpoint"]["job"]

    def sleeps():
        view = service_view(w, chat)
        return view and view["state"] == "sleeping" and not view["replicas"] and not chat.links()
    yield
    service_command(w, chat, lambda view: view["endpoint"]["sleep_after_us"], "apply", chat.write(**keys, sleep_after="0.1s"))
    w.until(sleeps, "it sleeps", every=0.05)
    status, answer = ask_endpoint(w, keys["listen"])
    if any(point.startswith("SUPERVISE_") for point in w.killed()):  # the new replica may be lost with it
        assert status == 200 or "failed to start" in answer["error"]["message"], answer
        w.until(lambda: ask_endpoint(w, keys["listen"])[0] == 200, "another replica answers", every=0.5)
    else:
        assert status == 200 and answer["devices"] and answer["job"] == max(old["job"], endpoint) + 1, answer
    w.until(sleeps, "it sleeps again", every=0.05)
    remove_service(w, chat)


@story(cards="a2 --vgpu mdev", config=vgpu_host.CONFIG)
def vgpus(w):
    """One vGPU is replaced by another, which is persistent afterwards. Each is created once."""
    def apply(name):
        def attempt():
            try:
                w.refusal = w.ask("POST", "/v1/vgpus", json.dumps(vgpu_host.request("apply", name)))[1]
            except OSError:
                return None
            return w.refusal["vgpus"] if w.refusal.get("outcome") in ("done", "unchanged") else None
        return w.insist(attempt)
    apply("A2-4Q")
    yield
    created = apply("A2-8Q")[-1]
    driver = w.box.machine.status()["cards"][0]["vgpu"]
    assert ([v["uuid"] for v in driver["vgpus"]], driver["created"]) == ([created["uuid"]], 2)
    (saved,) = json.loads(w.rows("SELECT value FROM meta WHERE key = 'vgpus'")[0]["value"])["saved"].values()
    assert [v["uuid"] for v in saved["vgpus"]] == [created["uuid"]]
