"""A node whose divvyd cannot grant leases takes no jobs, loses none, and returns by itself."""
import shlex
import signal
import time

import harness
from cluster import Cluster
from harness import until
from probe import PROBE, finished, gpus, seen

SLICE = "--slice=1g.10gb"


def reason(node):
    return node.run("sinfo", "-hn", node.name, "-o%E").stdout.strip()


def on_disk(node, command):
    """Runs a command among divvyd's mounts, with its state directory as $0."""
    harness.run("nsenter", "-t", node.divvy.daemon.pid, "-m", "sh", "-c", command, node.divvy.root / "var/lib/divvy")


def give_small_disk(node):
    var = shlex.quote(str(node.divvy.root / "var"))
    node.divvy.under = ["unshare", "--mount", "sh", "-ec",
                        f'mkdir -p {var}; mount -t tmpfs -o mode=755,size=32m none {var}; exec "$@"', "sh", *node.divvy.under]


def test_unstarted_jobs_leave_a_broken_node_and_started_ones_stay():
    with Cluster([("a100-80gb", "slices")] * 4) as cluster:
        login, alice, (dead, hung, full, healthy) = cluster.login, cluster.alice, cluster.nodes
        give_small_disk(full)
        cluster.up()
        broken = dead, hung, full
        script = f"echo started; until [ -e {login.out}/go ]; do sleep 1; done; srun {PROBE}"
        staying = [alice.submit(script, SLICE, "-w", node.name) for node in broken]
        until(lambda: all(map(login.said, staying)), "a job works on each", every=0.2)
        for node in broken:  # so that the next jobs arrive before the drain
            node.systemctl("disable", "--now", "divvy-slurm-sync")
        dead.divvy.kill()
        hung.divvy.daemon.send_signal(signal.SIGSTOP)
        on_disk(full, 'cat /dev/zero >"$0/filler"; true')
        (login.out / "go").touch()
        leaving = [alice.submit(PROBE, SLICE, "-w", node.name, "--comment=mine") for node in broken]
        staying.append(alice.submit(PROBE, SLICE, "-w", dead.name, "--no-requeue"))
        until(lambda: all(map(login.said, leaving + staying)), "they wait on the nodes", every=0.5)
        for node in broken:
            node.systemctl("enable", "--now", "divvy-slurm-sync")
        expected = [f"divvy: {cause} unavailable" for cause in ("divvyd", "divvyd", "disk")]
        until(lambda: list(map(reason, broken)) == expected, "they are drained", every=1)
        assert {"divvyd", "disk"} <= set(alice.run("sinfo", "-R").stdout.split())  # it truncates the reasons
        for job in leaving:
            until(lambda: login.jobs()[job] == "PENDING", "it is requeued", patience=120, every=1)
            assert login.run("squeue", "-hj", job, "-o%k").stdout == "mine\n"
            login.run("scontrol", "update", f"jobid={job}", "reqnodelist=", "starttime=now")
        for job in leaving:
            until(lambda: login.run("squeue", "-tall", "-hj", job, "-o%T %N").stdout == f"COMPLETED {healthy.name}\n",
                  "it ran elsewhere", every=0.5)
        dead.divvy.start()
        hung.divvy.daemon.send_signal(signal.SIGCONT)
        on_disk(full, 'rm "$0/filler"')
        cluster.settled()
        for job in staying:
            assert gpus(seen(finished(login, job))[1]) == ["nvidia0"]
        until(lambda: not any(node.leases() for node in broken), "no lease is left", patience=150, every=1)


def test_a_node_is_drained_without_its_driver_and_while_divvyd_keeps_crashing():
    with Cluster([("a100-80gb", "slices")] * 2) as cluster:
        upgraded, crashing = cluster.up().nodes
        upgraded.divvy.stop()
        upgraded.machine.sim("install", "590.44.01")  # the library no longer matches the module
        upgraded.divvy.start()

        def is_drained_after_a_crash():
            begun = time.monotonic()
            crashing.divvy.start()
            crashing.divvy.kill()
            time.sleep(3 + 2 * (time.monotonic() - begun))  # down for most of the time, on a slow machine too
            return reason(crashing) == "divvy: divvyd unavailable"

        crashing.divvy.kill()
        until(is_drained_after_a_crash, "the crash loop is noticed", patience=180)
        until(lambda: reason(upgraded) == "divvy: driver unavailable", "so is the driver", every=1)
        crashing.divvy.start()
        upgraded.machine.sim("reload", "--kill")
        cluster.settled()
        assert cluster.alice.run("srun", "-N2", SLICE, "divvy-probe").stdout.count(" MIG-") == 2


def test_only_a_lasting_outage_of_divvys_own_gpus_changes_a_node():
    with Cluster([("a100-80gb", "slices")] * 3 + [("a100-80gb", "whole")]) as cluster:
        login, (restarted, repaired, read_only, plain) = cluster.up().login, cluster.nodes
        login.run("scontrol", "update", f"nodename={repaired.name}", "state=drain", "reason=new fan")
        repaired.divvy.kill()
        plain.divvy.daemon.send_signal(signal.SIGSTOP)
        restarted.divvy.stop()
        restarted.divvy.start()
        assert gpus(seen(finished(login, cluster.alice.submit(f"srun {PROBE}", "--gres=gpu:1")))[1]) == ["nvidia0"]
        on_disk(read_only, 'mount --bind -o ro "$0" "$0"')
        until(lambda: reason(read_only) == "divvy: disk unavailable", "the last outage is noticed", every=1)
        repaired.divvy.start()
        plain.divvy.daemon.send_signal(signal.SIGCONT)
        read_only.systemctl("restart", "divvy-slurm-sync")
        on_disk(read_only, 'umount -l "$0"')
        until(lambda: read_only.state() == "idle", "a new sync resumes it", every=0.5)
        repaired.run("divvy", "slurm", "sync", "--once")
        assert reason(repaired) == "new fan"
        for node in restarted, repaired, plain:
            assert "drained" not in (node.dir / "log/sync.log").read_text()
