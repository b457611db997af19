"""A firewall, a power cut and a lost GPU, on servers that install.sh joins. The login node is a GPU server."""

import json

import pytest

import harness
from cluster import PREFIX, Cluster
from harness import until
from lab import Lab

pytestmark = pytest.mark.slow

LONG = 600  # seconds for install.sh
# The daemons of the login node die with all jobs, and start together in a boot that begins now.
# That boot can seem 3 s earlier to Slurm, which counts whole seconds, and must still follow the jobs' starts.
POWER_CUT = """
scontrol shutdown slurmctld # it saves its state every few seconds
while kill -0 "$(cat /run/slurmctld.main)"; do sleep 0.1; done
kill -KILL "$(cat /run/slurmd.main)" "$(cat /run/divvy-slurm-sync.main)" $(pgrep -x slurmstepd) $(pgrep -u alice)
sleep 4
unshare --time --boottime=-"$(cut -d. -f1 /proc/uptime)" --fork sh -c '
    for unit in slurmctld slurmd divvy-slurm-sync; do systemctl restart $unit; done'
"""

# The same for another node.
NODE_POWER_CUT = """
kill -KILL "$(cat /run/slurmd.main)" "$(cat /run/divvy-slurm-sync.main)" $(pgrep -x slurmstepd) $(pgrep -u alice)
sleep 4
unshare --time --boottime=-"$(cut -d. -f1 /proc/uptime)" --fork sh -c '
    for unit in slurmd divvy-slurm-sync; do systemctl restart $unit; done'
"""

# The node's turn comes late, as in a large cluster: its old slurmd answers the new slurmctld first.
LATE_RESTART = f"""#!/bin/sh
[ "$*" != "restart slurmd" ] || until scontrol show node "$(hostname)" | grep -q DRAIN; do sleep 0.5; done
exec {PREFIX}/bin/prompt-systemctl "$@"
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


def test_an_edit_that_would_end_jobs_is_refused(joined):
    login, other = joined.nodes
    job = joined.alice.submit("echo up; sleep 900", "--gres=gpu:1", "-w", other.name)
    until(lambda: login.said(job), "it runs", every=0.3)
    conf = "/run/root/slurm/slurm.conf"
    edits = {
        f"/^NodeName={other.name} /s/CPUs=.*ThreadsPerCore=[0-9]*/CPUs=1/": f"{other.name}, whose CPUs change",
        "s/^PartitionName=main/PartitionName=gpu/": "the partition main",
    }
    for edit, problem in edits.items():
        login.run("sed", "-i.before", edit, conf)
        done = install(joined)
        assert done.returncode == 1 and problem in done.stderr, done.stderr
        login.run("mv", f"{conf}.before", conf)

    login.run("sed", "-i", f"/^NodeName={other.name} /s/$/ CoreSpecCount=1/", conf)
    done = install(joined)
    assert done.returncode == 0, done.stdout + done.stderr
    assert running(joined) == {job} and login.restarts()[job] == 0


def test_a_warning_about_slurm_conf_does_not_hide_the_nodes(lab):
    lab.login.run("sed", "-i", "s/ CPUs=[0-9]*/ CPUs=997/", "/run/root/slurm/slurm.conf")
    done = install(lab)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "CPUs=997" in (lab.login.dir / "log/slurmd.log").read_text()  # in 22.05, every command warns too
    until(lambda: lab.alice.run("divvy", "top", "--once").stdout.count("gpu1 ") == 2, "top has all GPUs", every=1)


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


def after_search(true, what):
    """`divvy slurm sync` searches for dead jobs ten times, 12 seconds apart."""
    until(true, what, patience=150, every=1)


def test_the_jobs_that_died_with_the_login_node_do_not_count_as_running(joined):
    (login, other), alice = joined.nodes, joined.alice
    batch, survivor = (alice.submit("echo up; sleep 900", "--gres=gpu:1", "-w", node.name) for node in joined.nodes)
    interactive = alice.popen("srun", "-Jshell", "--gres=gpu:1", "-w", login.name, "sh", "-c", "touch shell; sleep 900")
    until(lambda: login.said(batch) and login.said(survivor) and (alice.home / "shell").exists(), "all run", every=0.3)
    login.run("bash", "-c", POWER_CUT)
    interactive.wait()
    until(lambda: login.jobs(), "slurmctld answers", every=0.3)
    after_search(lambda: [job for job, state in login.jobs().items() if state == "RUNNING"] == [survivor], "they end")
    assert (login.restarts()[batch], login.restarts()[survivor]) == (1, 0)
    assert alice.run("srun", "--gres=gpu:2", "-w", login.name, "hostname").stdout == f"{login.name}\n"
    assert other.state() != "down"


def test_a_job_that_starts_after_the_reboot_outlives_slurmds_new_registration(joined):
    login, alice = joined.login, joined.alice
    dead = alice.submit("echo up; sleep 900", "--gres=gpu:1", "--no-requeue", "-w", login.name)
    until(lambda: login.said(dead), "it runs", every=0.3)
    login.run("bash", "-c", f"{POWER_CUT}systemctl disable --now divvy-slurm-sync")
    until(lambda: login.jobs(), "slurmctld answers", every=0.3)
    work = "echo up; until [ -e go ]; do sleep 0.2; done; srun echo step"
    new = alice.submit(work, "--gres=gpu:1", "-w", login.name)
    until(lambda: login.said(new), "the new job runs", every=0.3)
    login.run("sh", "-c", 'nsenter --time -t "$(cat /run/slurmd.main)" systemctl restart divvy-slurm-sync')
    after_search(lambda: "registers again" in (login.dir / "log/divvy-slurm-sync.log").read_text(), "sync acts")
    after_search(lambda: dead not in running(joined), "the dead job ends")
    (alice.home / "go").touch()
    until(lambda: login.jobs()[new] == "COMPLETED", "the new job completes", every=0.3)
    assert login.said(new) == "up\nstep\n" and not advice(login)


def start(cluster, name, launcher, on):
    """Starts an interactive job, and returns its ID."""
    work = f"sh -c 'echo $SLURM_JOB_ID >{name}; exec sleep 900'"
    cluster.alice.run("sh", "-c", f"setsid {launcher} {work} >{name}.log 2>&1 </dev/null &", on=on)
    file = cluster.alice.home / name
    until(lambda: file.exists() and file.read_text(), f"{name} runs", every=0.3)
    return int(file.read_text())


def running(cluster):
    return {job for job, state in cluster.login.jobs().items() if state in ("RUNNING", "SUSPENDED")}


def test_a_reboot_cancels_no_job_that_has_a_process_elsewhere(joined):
    login, other = joined.nodes
    shell = start(joined, "shell", f"salloc --mem=10 -w {login.name}", on=other)
    dead = start(joined, "dead", f"srun --mem=10 -w {login.name}", on=login)
    login.run("bash", "-c", POWER_CUT)
    after_search(lambda: (jobs := running(joined)) and dead not in jobs, "the dead job ends")
    assert running(joined) == {shell}
    done = joined.alice.run("srun", f"--jobid={shell}", "hostname", on=other)
    assert done.stdout == f"{login.name}\n"


def test_a_job_on_two_nodes_is_cancelled_when_both_have_rebooted(joined):
    login, other = joined.nodes
    wide = start(joined, "wide", "srun --mem=10 -N2", on=login)
    dead = start(joined, "dead", f"srun --mem=10 -w {login.name}", on=login)
    login.run("bash", "-c", POWER_CUT)
    after_search(lambda: (jobs := running(joined)) and dead not in jobs, "the dead job ends")
    assert running(joined) == {wide}
    other.run("bash", "-c", NODE_POWER_CUT)
    after_search(lambda: not running(joined), "the job on both nodes ends")


def test_a_step_of_the_clock_cancels_nothing(joined):
    """To Slurm, a clock that steps forward is a later boot time, like a shorter uptime."""
    other = joined.nodes[1]
    busy = start(joined, "busy", f"srun --mem=10 -w {other.name}", on=other)
    idle = start(joined, "idle", f"salloc --mem=10 -w {other.name}", on=other)
    restart = "for unit in slurmd divvy-slurm-sync; do systemctl restart $unit; done"
    other.run(
        "sh", "-c", 'sleep 2; unshare --time --boottime=-"$(cut -d. -f1 /proc/uptime)" --fork sh -c "$0"', restart
    )
    other.run("sleep", "30", timeout=LONG)  # two searches
    assert running(joined) == {busy, idle}


def test_slurmd_survives_a_device_file_that_appears_late_in_the_boot(joined):
    login = joined.login
    batch = joined.alice.submit("echo up; sleep 900", "--gres=gpu:1", "-w", login.name)
    until(lambda: login.said(batch), "it runs", every=0.3)
    # slurmd waits for 20 seconds, and SIGHUP would kill it. The first search of sync is after 12.
    login.run("bash", "-c", f"mv /dev/nvidia1 /dev/late{POWER_CUT}sleep 16; mv /dev/late /dev/nvidia1")
    after_search(lambda: login.jobs() and batch not in running(joined), "the job is requeued")
    assert_in_service(joined, login)


def test_without_perl_the_script_says_what_it_did_not_test(lab):
    other = lab.nodes[1]
    other.run("mount", "--bind", "/bin/false", "/usr/bin/perl")
    done = install(lab)
    assert done.returncode == 0 and done.stderr.count("Perl cannot listen") == 1, done.stderr
    assert f"Perl cannot listen on {other.name}" in done.stderr


def test_a_lost_gpu_keeps_the_node_drained_until_the_files_omit_it(joined):
    login, other = joined.nodes
    other.machine.sim("fault", "gpu1", "xid:79")
    until(lambda: "drain" in login.state(other.name), "the node is drained", every=0.5)
    other.divvy.run("pool", "gpu1", "off")
    other.run("divvy", "slurm", "sync", "--once")
    assert "drain" in login.state(other.name)
    login.run("mv", "/run/root/slurm", "/run/root/old")
    generate(joined)
    done = install(joined)
    assert done.returncode == 0, done.stdout + done.stderr
    assert_in_service(joined, other)


def test_new_files_are_accepted_after_a_change_of_the_division(joined):
    login, other = joined.nodes
    other.divvy.run("mode", "gpu1", "shared")
    diff = "cd $(mktemp -d) && tar -x && divvy slurm conf --diff --all-requests --dir ."
    login.run("bash", "-ec", f"cd /run/root/slurm; tar -c . | ssh {other.name} '{diff}' | patch -p1")
    systemctl, prompt = f"{PREFIX}/bin/systemctl", f"{PREFIX}/bin/prompt-systemctl"
    other.run("mv", systemctl, prompt)
    other.run("sh", "-ec", 'echo "$0" >"$1"; chmod +x "$1"', LATE_RESTART, systemctl)
    login.run("scontrol", "update", f"nodename={login.name}", "state=drain", "reason=gres/gpu needs a new fan")
    done = install(joined)
    assert done.returncode == 0 and f"{other.name} was resumed" in done.stdout, done.stdout + done.stderr
    until(lambda: login.state(other.name) == "idle", "the resumed node answers", every=0.5)
    assert login.state(login.name) == "idle+drain"
    login.run("scontrol", "update", f"nodename={login.name}", "state=resume")
    other.run("mv", prompt, systemctl)
    other.divvy.run("pool", "gpu0", "queue")
    login.run("mv", "/run/root/slurm", "/run/root/old")
    generate(joined)
    done = install(joined)
    assert done.returncode == 0, done.stdout + done.stderr
    assert joined.alice.run("divvy", "run", "--gpu-mem=4G", "hostname").stdout == f"{other.name}\n"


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
