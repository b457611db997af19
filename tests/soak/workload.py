"""The actions of ordinary users and an operator.

Each runs in a thread of its own, beside the others and the faults, and returns whether it took
effect. It gives back whatever it took, and while it holds a GPU it waits for another only with
Deployment.hope, so all actions together cannot deadlock.
"""
import contextlib
import struct
import subprocess
from collections.abc import Callable, Iterator
from random import Random

import harness

from .deployment import OPERATOR, PATIENCE, Deployment
from .jobs import Job
from .ledger import Run
from .service import Model, Service, running_service, unused_port

Step = Callable[[Deployment, Random], bool]
ACTIONS: list[Step] = []
LONG_ONLY: set[Step] = set()
NEEDS_ROOM: set[Step] = set()
NEEDS_PAUSES: set[Step] = set()
LAYOUTS = ({"1g.10gb": 2, "2g.20gb": 1, "3g.40gb": 1}, {"3g.40gb": 2}, {"1g.10gb": 7}, {"1g.10gb": 1, "2g.20gb": 3})


def action(function: Step) -> Step:
    ACTIONS.append(function)
    return function


def long_only(function: Step) -> Step:
    """For an action or a fault that the short soak has no time for."""
    LONG_ONLY.add(function)
    return function


def needs_room(function: Step) -> Step:
    """For an action that the others may keep from taking effect. It then runs alone at the end of the first round."""
    NEEDS_ROOM.add(function)
    return function


def needs_pauses(function: Step) -> Step:
    """For an action or a fault that runs only on a server whose jobs can leave their GPUs."""
    NEEDS_PAUSES.add(function)
    return function


def any_user(site: Deployment, dice: Random) -> str:
    return dice.choice(sorted(site.profile.users))


def any_request(dice: Random) -> tuple[str, str]:
    return dice.choice((("--slice", "1g.10gb"), ("--gpu-mem", "4G"), ("--gpu-mem", "18G"), ("--gpus", "1")))


def share(site: Deployment, dice: Random, size: str = "6G") -> tuple[str, ...]:
    return "--gpu-mem", size, "--card", ",".join(f"gpu{gpu}" for gpu in site.profile.shared)


def work(job: Job, dice: Random, seconds: float = 1.5) -> bool:
    """Lets a job run for a while, and then end by itself."""
    if job.holding():
        job.site.linger(dice.uniform(0, seconds))
    return job.finish()


# ---- jobs ----

@action
def slice_job(site: Deployment, dice: Random) -> bool:
    profile, memory = dice.choice((("1g.10gb", "8G"), ("2g.20gb", "17G"), ("3g.40gb", "35G")))
    return work(Job(site, any_user(site, dice), "--slice", profile, *dice.choice(((), ("--retries", 1))),
                    memory=memory, load=dice.choice((0, 30))), dice)


@action
def whole_gpu_job(site: Deployment, dice: Random) -> bool:
    count = dice.choice((1, 1, 2, site.profile.most_gpus))
    return work(Job(site, any_user(site, dice), "--gpus", count, "--requeue-on-fault", memory="20G"), dice)


@action
@long_only
def grown_job(site: Deployment, dice: Random) -> bool:
    """It uses most of what it gets, which must not count as exceeding its request."""
    job = Job(site, any_user(site, dice), "--gpu-mem", "8G", "--card",
              ",".join(f"gpu{gpu}" for gpu in site.profile.partitioned), memory="90%")
    return work(job, dice) and site.ledger.runs(job.name)[-1].memory_bytes > 10 << 30


def training_and_newcomer(site: Deployment, dice: Random, meanwhile: Callable[[Job], object]) -> bool:
    """A resumable job has a whole GPU as one slice, and another job asks for that GPU. True if both then ran together."""
    request = "--gpu-mem", "8G", "--card", f"gpu{dice.choice(site.profile.partitioned)}"
    training = Job(site, any_user(site, dice), *request, "--resumable", limit="2h")
    first, together = training.holding(), False
    if first and first.memory_bytes > 70 << 30:
        newcomer = Job(site, any_user(site, dice), *request)
        meanwhile(training)
        together = site.hope(lambda: {training.name, newcomer.name} <= {run.name for run in site.ledger.holders()}, 30)
        site.linger(dice.uniform(0, 1.5))
        site.ledger.finish(training.name)
        newcomer.finish()
    return work(training, dice) and together


@action
@long_only
@needs_room
def resumable_job(site: Deployment, dice: Random) -> bool:
    """It stays for a while on whatever slice it gets, so that the other actions move it too."""
    work(Job(site, any_user(site, dice), "--gpu-mem", "8G", "--resumable", limit="2h"), dice, seconds=8)
    return training_and_newcomer(site, dice, lambda _: None)


@action
@long_only
def whole_gpu_instead_of_share(site: Deployment, dice: Random) -> bool:
    """Of its two GPUs, the shared one is due for maintenance before the job's time limit."""
    shared, spare = dice.choice(site.profile.shared), site.profile.spare
    with site.fact("layout", spare):
        site.insist(OPERATOR, "mode", f"gpu{spare}", "whole")
        with maintenance_window(site, shared, 900):
            job = Job(site, any_user(site, dice), "--gpu-mem", "4G", "--card", f"gpu{shared},gpu{spare}", memory="80%")
            runs = site.hope(lambda: site.ledger.runs(job.name))
        site.insist(OPERATOR, "mode", f"gpu{spare}", "auto")
    return work(job, dice) and any(run.devices == [site.gpus[spare]] for run in runs)


@action
def short_jobs(site: Deployment, dice: Random) -> bool:
    """An array, a job with two tasks, and one without a GPU that depends on that."""
    user = any_user(site, dice)
    jobs = [Job(site, user, "--gpu-mem", "4G", "--array", "1-4", runs=4),
            Job(site, user, "--slice", "1g.10gb:2", runs=2)]
    for job in jobs:
        site.ledger.finish(job.name)
    jobs.append(Job(site, user, "--dependency", f"afterany:{jobs[1].id}", memory="none"))
    return all([job.finish() for job in jobs])


@action
def cancelled_job(site: Deployment, dice: Random) -> bool:
    job = Job(site, any_user(site, dice), *any_request(dice), ends=())
    site.linger(dice.uniform(0, 1))
    return job.cancel()


@action
def job_over_its_time_limit(site: Deployment, dice: Random) -> bool:
    return Job(site, any_user(site, dice), *any_request(dice), "--time", "1s", ends=("timeout",)).wait()


def interactive(site: Deployment, dice: Random, then: Callable[[Job, subprocess.Popen], object]) -> bool:
    """Calls `then` while the job of a `divvy run` holds its GPU, and waits for the end of both."""
    job = Job(site, any_user(site, dice), *any_request(dice), submit=False)
    client = site.spawn(job.user, "divvy", "run", *job.words())
    site.wait(lambda: site.ledger.holders(job.name) or client.poll() is not None, f"{job} starts")
    started = client.poll() is None
    if started:
        job.look_up()
        then(job, client)
    errors = client.communicate(timeout=PATIENCE)[1]
    site.log(f"divvy run of {job}: {client.returncode} {errors.strip()[-400:]}")
    if not job.look_up():
        return False
    if not site.ledger.runs(job.name):  # its client gave up without an answer
        job.ends |= {"cancelled", "failed"}
    return job.wait() and started


@action
def interactive_job(site: Deployment, dice: Random) -> bool:
    return interactive(site, dice, lambda job, _: work(job, dice))


def editor_connection(job: Job, command: str) -> subprocess.Popen:
    """Runs a command through what the ProxyCommand of `divvy ide ssh` starts on the server."""
    client = job.site.spawn(job.user, "divvy", "ide", "ssh", "--connect", "--linger", "1s", "--name", job.name,
                            *job.options, stdin=subprocess.PIPE)
    with contextlib.suppress(BrokenPipeError):
        print("exec", command, file=client.stdin, flush=True)
    return client


@action
@long_only
def editor_job(site: Deployment, dice: Random) -> bool:
    """A terminal has the job's GPU, and the job ends after its connection."""
    job, terminal = Job(site, any_user(site, dice), *any_request(dice), runs=0, submit=False), site.unique("terminal")
    client = editor_connection(job, f"job.sh {terminal} 1G 0")
    site.wait(lambda: job.look_up() or client.poll() is not None, f"{job} is submitted", every=0.3)
    site.wait(lambda: site.ledger.holders(terminal) or client.poll() is not None, f"{job} starts")
    site.linger(dice.uniform(0, 3))
    site.ledger.finish(terminal)
    errors = client.communicate(timeout=PATIENCE)[1]
    site.log(f"the connection to {job}: {client.returncode} {errors.strip()[-400:]}")
    runs = site.ledger.runs(terminal)
    if not job.look_up():
        return False
    if not runs:  # its client gave up without an answer
        job.ends |= {"cancelled", "failed"}
    if not job.wait() or not runs or "error" in runs[0].events:
        return False
    devices = [item.get("uuid") or item["card_uuid"] for item in job.show()["place"]]
    if (runs[0].job, runs[0].devices) != (job.id, devices) or "finished" not in runs[0].events:
        raise harness.Failed(f"{job} completed on {devices}, but its terminal recorded {runs[0]}")
    return True


# ---- shared GPUs ----

@action
def share_with_guarantee(site: Deployment, dice: Random) -> bool:
    job = Job(site, any_user(site, dice), *share(site, dice), "--gpu-compute", dice.choice((0.2, 0.4)),
              memory="5500M", load=30)
    return work(job, dice) and job.show()["place"][0]["guarantee_ppm"] > 0


def is_arbitrated(site: Deployment, run: Run, guarantee_ppm: int) -> bool:
    """Its shim has this guarantee, and an arbiter has counted its GPU time (core/sharing/shim_abi.h, grant_abi.h)."""
    files = site.root / f"run/divvy/shim/job.{run.job}.{run.attempt}" / run.devices[0]
    with contextlib.suppress(FileNotFoundError):
        [compute_ppm] = struct.unpack_from("24xI", (files / "limits").read_bytes())
        [charged_us] = struct.unpack_from("8xQ", (files / "grant").read_bytes())
        return compute_ppm == guarantee_ppm and charged_us > 0
    return False


@action
@long_only
def competing_guarantees(site: Deployment, dice: Random) -> bool:
    """Two busy jobs whose memory fits on their GPU together, and whose guarantees do not."""
    request = ("--gpu-mem", "2G", "--gpu-compute", 0.6, "--card", f"gpu{dice.choice(site.profile.shared)}")
    jobs = [Job(site, any_user(site, dice), *request, load=100) for _ in range(2)]
    waiting, enforced = list(jobs), 0
    while waiting:
        job = site.wait(lambda: next((job for job in waiting if site.ledger.holders(job.name) or job.ended()), None),
                        f"{waiting[0]} or its rival starts", every=0.2)
        waiting.remove(job)
        for run in site.ledger.holders(job.name):
            site.wait(lambda: is_arbitrated(site, run, 600_000) or not run.alive(), f"an arbiter schedules {job}")
            enforced += run.alive()
        site.linger(dice.uniform(0.5, 1.5))
        site.ledger.finish(job.name)
    return all([job.wait() for job in jobs]) and enforced == 2


@action
def share_without_shim(site: Deployment, dice: Random) -> bool:
    """Only divvyd's polling limits it, so only it can be killed by mistake for its memory."""
    return work(Job(site, any_user(site, dice), *share(site, dice, "10G"), "--no-shim", memory="9700M"), dice)


@action
def resized_share(site: Deployment, dice: Random) -> bool:
    job = Job(site, any_user(site, dice), *share(site, dice, "4G"), "--gpu-mem-max", "12G", memory="3500M")
    resized = job.holding() and site.run(job.user, "change", job.id, "--gpu-mem", "5G").returncode == 0
    return work(job, dice) and bool(resized)


@action
def mps_job(site: Deployment, dice: Random) -> bool:
    return work(Job(site, any_user(site, dice), *share(site, dice, "4G"), "--mps", memory="3G"), dice)


# ---- services ----

@action
def service_restart(site: Deployment, dice: Random) -> bool:
    with running_service(site, any_user(site, dice), "--replicas", dice.choice((1, 2))) as service:
        site.linger(dice.uniform(0, 2))
        newest = max(replica["job"] or 0 for replica in service.view()["replicas"])
        service.command("restart", "--gap")
        service.serves(after_job=newest)
        scale = ("service", "scale", service.name, dice.choice((1, 2, 3)))
        site.wait(lambda: site.run(service.user, *scale, "--until", site.date(3600)).returncode == 0,
                  f"{service.name} is scaled", every=0.3)
        site.linger(dice.uniform(0, 2))
    return True


@action
def service_sleep(site: Deployment, dice: Random) -> bool:
    """One service sleeps and wakes. Another, which cannot start, must not hide that by sleeping."""
    user = any_user(site, dice)
    with running_service(site, user, "--sleep-after", "0.5s"):
        site.linger(dice.uniform(1, 2))  # a fault may keep it awake
    with unused_port(site) as port:
        broken = Service(site, user, port)
        site.insist(user, "service", "start", broken.name, "--listen", broken.port, "--sleep-after", "0.1s",
                    "--", "false", "{socket}", unless=broken.view)
        site.wait(lambda: any(replica["failures"] for replica in broken.is_reported_down().get("replicas", ())),
                  f"{broken.name} fails", every=0.3)
        site.linger(1)
        broken.is_reported_down()
        broken.remove()
    return True


@action
@long_only
def routed_services(site: Deployment, dice: Random) -> bool:
    """Two models on one port. Each answers its own requests, and one stays when the other is removed."""
    user = any_user(site, dice)
    with unused_port(site) as port:
        leaving, staying = dice.sample([Model(site, user, port) for _ in range(2)], 2)
        routed = site.hope(lambda: leaving.answering_job() and staying.answering_job(), 30)
        if staying.answering_job(key=leaving.key):
            raise harness.Failed(f"{staying.name} accepts the key of {leaving.name}")
        site.linger(dice.uniform(0, 1))
        leaving.remove()
        staying.serves()
        if leaving.answering_job():
            raise harness.Failed(f"{leaving.name} answers after its removal")
        staying.remove()
    return bool(routed)


@action
@long_only
@needs_room
def yielding_services(site: Deployment, dice: Random) -> bool:
    """Two models that each need over half of one GPU take turns, long before either would sleep by itself."""
    user, gpu = any_user(site, dice), dice.choice(site.profile.shared)
    memory = f"{(site.memory_bytes[gpu] >> 31) + 1}G"
    with unused_port(site) as port:
        first, second = (Model(site, user, port, "--card", f"gpu{gpu}", "--sleep-after", "1h", memory=memory)
                         for _ in range(2))
        yielded = site.hope(first.answering_job, 30) and all(
            site.hope(wanted.answering_job) and other.view()["state"] == "sleeping"
            for wanted, other in ((second, first), (first, second)))
        site.linger(0)
        first.remove()
        second.serves()
        second.remove()
    return bool(yielded)


@action
@long_only
@needs_room
def yielding_replica(site: Deployment, dice: Random) -> bool:
    """On a GPU that holds two replicas, a model gives one to another model, keeps the other, and then has two again."""
    user, gpu = any_user(site, dice), dice.choice(site.profile.shared)
    options, memory = ("--card", f"gpu{gpu}", "--sleep-after", "1h"), f"{(site.memory_bytes[gpu] >> 30) // 3 + 1}G"

    def both_replicas() -> set[int]:
        ready = {replica["job"] for replica in first.view()["replicas"] if replica["state"] == "ready"}
        return ready if len(ready) == 2 else set()
    with unused_port(site) as port:
        first, yielded = Model(site, user, port, *options, "--replicas", 2, memory=memory), False
        if before := site.hope(both_replicas):
            second = Model(site, user, port, *options, memory=memory)
            yielded = site.hope(second.answering_job) and first.answering_job() in before
            site.linger(0)
            second.remove()
        returned = yielded and site.hope(both_replicas)
        first.remove()
    return bool(returned)


# ---- bookings, leases and maintenance windows ----

@contextlib.contextmanager
def booking(site: Deployment, user: str, *options: object) -> Iterator[int]:
    """Its ID, or 0 if it was refused."""
    name = site.unique("booking")

    def listed() -> int:
        return next((one["id"] for one in site.get("/v1/bookings")["bookings"] if one["name"] == name), 0)
    with site.fact("booking"):
        site.run(user, "book", "--name", name, *options)
        number = listed()
        yield number
        if number:
            site.insist(user, "book", "cancel", number, unless=lambda: not listed())


@contextlib.contextmanager
def lease(site: Deployment, user: str, resource: str, *options: object) -> Iterator[int]:
    """Its ID, or 0 if it was refused."""
    reason = site.unique("lease")

    def listed() -> int:
        return next((one["id"] for one in site.get("/v1/leases")["leases"] if one["reason"] == reason), 0)
    with site.fact("lease"):
        site.run(OPERATOR, "lease", resource, "--for", user, *options, "--", reason)
        number = listed()
        yield number
        if number:
            site.insist(OPERATOR, "lease", "end", number, unless=lambda: not listed())
            site.wait(lambda: not listed(), f"lease {number} ends")


@contextlib.contextmanager
def maintenance_window(site: Deployment, gpu: int, begins_in: int) -> Iterator[int]:
    """An hour; its ID, or 0 if it was refused."""
    reason = site.unique("window")

    def listed() -> int:
        return next((one["id"] for one in site.get("/v1/maintenance")["planned"] if one["reason"] == reason), 0)
    with site.fact("window", gpu):
        site.run(OPERATOR, "maintenance", "plan", "--reason", reason, site.date(begins_in), site.date(begins_in + 3600),
                 f"gpu{gpu}")
        number = listed()
        yield number
        if number:
            site.insist(OPERATOR, "maintenance", "cancel", number, unless=lambda: not listed())


@action
def job_in_booking(site: Deployment, dice: Random) -> bool:
    user, request = any_user(site, dice), dice.choice((("--gpus", "1"), ("--slice", "1g.10gb")))
    with booking(site, user, *request, "--time", "2h") as number:
        if not number:
            return False
        job = Job(site, user, *request)
        site.ledger.finish(job.name)
        site.wait(lambda: job.show()["state"] != "pending" or not site.moving.is_set() or dice.random() < 0.05,
                  f"{job} leaves the queue")
        site.linger(dice.uniform(0, 1))
    return job.wait() and job.show().get("booking") == number


@action
def booking_ahead(site: Deployment, dice: Random) -> bool:
    """A step of the clock may land before it, in it or after it."""
    request = dice.choice((("--gpus", "1"), ("--slice", "1g.10gb:2")))
    with booking(site, OPERATOR, *request, "--from", site.date(dice.choice((600, 3600, 9000))), "--time", "2h",
                 *dice.choice(((), ("--weekly",)))) as number:
        site.linger(dice.uniform(0.5, 3) if number else 0)
    return bool(number)


@action
def program_on_lease(site: Deployment, dice: Random) -> bool:
    user, name = any_user(site, dice), site.unique("leased")
    with lease(site, user, dice.choice(("1g.10gb", f"gpu{dice.randrange(len(site.gpus))}")), "--time", "30m") as number:
        if not number:
            return False
        program = site.spawn(user, "sh", "-ec", f'env=$(divvy lease env {number}); eval "$env"; exec job.sh {name} 2G 0')
        site.wait(lambda: site.ledger.holders(name) or program.poll() is not None, f"{name} opens its GPU")
        site.linger(dice.uniform(0, 1.5))
        site.ledger.finish(name)
        program.communicate(timeout=PATIENCE)
    return program.returncode == 0


@action
def planned_maintenance(site: Deployment, dice: Random) -> bool:
    with maintenance_window(site, dice.randrange(len(site.gpus)), dice.choice((60, 3600, 9000))) as number:
        site.linger(dice.uniform(0.5, 2) if number else 0)
    return bool(number)


# ---- the operator ----

@action
def maintenance(site: Deployment, dice: Random) -> bool:
    """Drains one GPU."""
    gpu = dice.randrange(len(site.gpus))

    def status() -> dict:
        return site.get("/v1/maintenance")
    with site.fact("maintenance", gpu):
        site.insist(OPERATOR, "maintenance", "begin", "--no-wait", f"gpu{gpu}", unless=lambda: status()["phase"] != "none")
        site.wait(lambda: status()["phase"] in ("waiting", "away"), lambda: f"gpu{gpu} is drained: {status()}", every=0.2)
        site.linger(dice.uniform(0, 0.5))

        def ended() -> bool:
            """A GPU with a fault stays out, and each further try is a maintenance of its own."""
            site.run(OPERATOR, "maintenance", "end")
            now = status()
            site.maintenances += now["phase"] == "none"
            return now["phase"] == "none" and not now["out"]
        site.wait(ended, lambda: f"the maintenance ends: {status()}", every=0.5)
    return True


@action
def layout_change(site: Deployment, dice: Random) -> bool:
    gpu, slices = dice.choice(site.profile.partitioned), dice.choice(LAYOUTS)
    file = site.box.folder / "layout.yaml"
    file.write_text(f"cards: [{{card: gpu{gpu}, mode: slices, slices: {slices}}}]\n")
    file.chmod(0o644)
    with site.fact("layout", gpu):
        site.insist(OPERATOR, "layout", "apply", "--wait", "--yes", "--allow-move-idle", file)
        made = sorted(instance["profile"] for instance in site.cards()[gpu]["gpu_instances"])
        site.linger(dice.uniform(0, 1.5))
        site.insist(OPERATOR, "mode", f"gpu{gpu}", "auto")
    return made == sorted(profile for profile, count in slices.items() for _ in range(count))


@action
def reports(site: Deployment, dice: Random) -> bool:
    """Reads what monitoring and users read, including the load history."""
    for index in range(len(site.monitors)):
        site.wait(lambda: site.monitors[index].shows_gpus(), f"{site.monitors[index]} shows the GPUs", every=0.3)
    site.get(f"/v1/load?gpu={dice.randrange(len(site.gpus))}")
    commands = ("gpus", "queue", "usage", "history", "shares", "health", "report", "service", "book")
    return all([site.run(any_user(site, dice), command).returncode == 0 for command in dice.sample(commands, 3)])
