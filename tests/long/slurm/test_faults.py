"""A firewall, a power cut and a lost GPU, on servers that install.sh joins. The login node is a GPU server."""

import json

import pytest

import harness
from cluster import Cluster
from harness import until
from lab import Lab

pytestmark = pytest.mark.slow

LONG = 600  # seconds for install.sh
# The daemons of the login node die with all jobs, and start together in a boot that begins now.
POWER_CUT = """
scontrol shutdown slurmctld # it saves its state every few seconds
while kill -0 "$(cat /run/slurmctld.main)"; do sleep 0.1; done
kill -KILL "$(cat /run/slurmd.main)" "$(cat /run/divvy-slurm-sync.main)" $(pgrep -x slurmstepd) $(pgrep -u alice)
sleep 2
unshare --time --boottime=-"$(cut -d. -f1 /proc/uptime)" --fork sh -c '
    for unit in slurmctld slurmd divvy-slurm-sync; do systemctl restart $unit; done'
"""


def generate(lab):
    lab.login.run(
        "divvy", "--host", ",".join(node.name for node in lab.nodes), "slurm", "conf", "--dir", "/run/root/slurm"
    )


def install(lab):
    return lab.login.run("/run/root/slurm/install.sh", check=False, timeout=LONG)


def findings(node, *words):
    return {one["id"]: one for one in json.loads(node.run("divvy", *words, "--json", check=False).stdout)["findings"]}


@pytest.fixture
def lab():
    with Lab([("l4:2", "whole")] * 2) as made:
        for node in made.nodes:
            node.config.write_text("accounts: {lab: {users: [alice]}}\n")
        made.boot()
        for node in made.nodes:
            node.divvy.run("mode", "all", "whole")
        generate(made)
        yield made


@pytest.fixture
def joined(lab):
    done = install(lab)
    assert done.returncode == 0, done.stdout + done.stderr
    return lab


def test_a_firewall_is_found_before_any_change(lab):
    login, other = lab.nodes
    walls = [
        (other, login, "--dport 1024:65535 -j DROP", ":6818"),
        (login, other, "--dport 6819 -j DROP", ":6819"),
        (login, other, "--dport 7000:65535 -j REJECT", ":"),  # only srun's ports
    ]
    for closed, caller, rule, port in walls:
        closed.run("iptables", *f"-A INPUT -i eth0 -p tcp --syn {rule}".split())
        done = install(lab)
        [problem] = done.stderr.splitlines()[1:]
        assert done.returncode == 1 and problem.startswith(f"{caller.name}: it cannot connect to")
        assert closed.name + port in problem
        for node in lab.nodes:
            assert {card["pool"] for card in node.divvy.json("gpus")["cards"]} == {"queue"}
            assert node.run("pgrep", "-x", "perl", check=False).returncode == 1
        closed.run("iptables", "-F")

    login.run("iptables", *"-A INPUT -i eth0 -p tcp --syn --dport 7100:65535 -j DROP".split())
    login.run("sh", "-c", "echo SrunPortRange=7000-7099 >>/run/root/slurm/slurm.conf")
    done = install(lab)
    assert done.returncode == 0, done.stderr
    assert lab.alice.run("srun", "-w", other.name, "hostname").stdout == f"{other.name}\n"


def test_screens_and_messages_are_true_on_a_gpu_server(joined):
    for node in joined.nodes:
        until(
            lambda: joined.alice.run("divvy", "top", "--once", on=node).stdout.count("gpu1 ") == 2,
            "top has all GPUs",
            every=1,
        )
        assert not any("divvy.yaml" in json.dumps(one) for one in findings(node, "doctor").values())
    done = joined.alice.run("divvy", "submit", "--array=1-2", "--", "sh", "-c", "echo ValueError: no >&2; exit 1")
    errors = joined.alice.run("divvy", "wait", done.stdout.strip(), check=False).stderr
    assert "its log says: ValueError" in errors and "shares" not in errors


def test_the_jobs_that_died_with_the_login_node_do_not_count_as_running(joined):
    (login, other), alice = joined.nodes, joined.alice
    batch, survivor = (alice.submit("echo up; sleep 900", "--gres=gpu:1", "-w", node.name) for node in joined.nodes)
    interactive = alice.popen("srun", "-Jshell", "--gres=gpu:1", "-w", login.name, "sh", "-c", "touch shell; sleep 900")
    until(lambda: login.said(batch) and login.said(survivor) and (alice.home / "shell").exists(), "all run", every=0.3)
    login.run("bash", "-c", POWER_CUT)
    interactive.wait()
    until(lambda: login.jobs(), "slurmctld answers", every=0.3)
    until(lambda: [job for job, state in login.jobs().items() if state == "RUNNING"] == [survivor], "they end", every=1)
    assert (login.restarts()[batch], login.restarts()[survivor]) == (1, 0)
    assert alice.run("srun", "--gres=gpu:2", "-w", login.name, "hostname").stdout == f"{login.name}\n"
    assert other.state() != "down"


def advice(node):
    """The commands for a slurmd that is not running."""
    commands = findings(node, "slurm", "check").get("slurmd_down", {}).get("next", [])
    return [command.removeprefix("sudo ") for command in commands]


def lose_gpu1(node):
    """Follows the first command of the advice, and returns the others."""
    node.systemctl("disable", "--now", "slurmd")
    node.machine.sim("fault", "gpu1", "xid:79")
    node.run("rm", "/dev/nvidia1")
    until(lambda: advice(node)[0] == "divvy pool gpu1 off", "the lost GPU is named", every=0.5)
    first, *others = advice(node)
    node.run(*first.split())
    assert advice(node) == others
    return others


def assert_in_service(cluster, node):
    done = cluster.alice.run("srun", "--gres=gpu:1", "-w", node.name, "hostname", timeout=2 * harness.PATIENCE)
    assert done.stdout == f"{node.name}\n" and not advice(node)


def test_the_advice_returns_a_node_without_slurmd_to_service(joined):
    login, other = joined.nodes
    assert not advice(other)
    other.systemctl("disable", "--now", "slurmd")
    other.run("sh", "-ec", 'mkdir -p "$DIVVY_DRIVER_ROOT/etc"; ln -s /etc/slurm "$DIVVY_DRIVER_ROOT/etc"')
    assert findings(other, "doctor")["slurmd_down"]["next"] == advice(other) == ["systemctl restart slurmd"]
    other.run(*advice(other)[0].split())
    assert_in_service(joined, other)

    login.run("bash", "-ec", "\n".join(["HOME=/run/root", *lose_gpu1(other)]), timeout=LONG)
    assert_in_service(joined, other)


def test_so_it_does_at_a_site_with_its_own_files():
    with Cluster([("l4:2", "whole")]) as cluster:
        [node] = cluster.up().nodes
        others = lose_gpu1(node)
        node.run("sed", "-i", r"/File=.dev.nvidia1/d; s/nvidia\[0-1]/nvidia0/", "/etc/slurm/gres.conf")
        node.run("sed", "-Ei", r"s/(Gres=gpu(:l4)?):2/\1:1/", "/etc/slurm/slurm.conf")
        cluster.login.systemctl("restart", "slurmctld")
        node.run("bash", "-ec", "\n".join(others))
        assert_in_service(cluster, node)
