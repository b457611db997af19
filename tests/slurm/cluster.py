"""The reference server `cluster`: Slurm with slurmdbd, three GPU nodes and a login node, in namespaces.

    with Cluster() as cluster:
        cluster.up()
        job = cluster.alice.submit("divvy-probe", "--slice=1g.10gb")
        cluster.login.run("sacct", "-j", job)

Each node has its own network address, simulated GPUs, divvyd and `divvy slurm sync`. The login node runs slurmctld and
slurmdbd, and has neither a GPU nor divvyd. All machines share /etc/slurm, the users and their home directories. Each
machine's simulator is at the same path, so a job finds its node's GPUs with the environment of the login node.
"""
import contextlib
import itertools
import json
import os
import pathlib
import re
import shlex
import shutil
import socket
import struct
import subprocess
import threading
import typing
import uuid

import pytest

import harness
import host
from node import BASICS, CGROUP_CONF, HERE, PARTITION, ROOT, Place, build_plugin, require_slurm

MODELS = {"a100-80gb": "auto", "h200-141gb": "auto", "rtx4090": "shared"}  # and their modes
USERS = {"alice": 2001, "bob": 2002, "carol": 2003}
SIM = "/run/slurm/sim"
PREFIX = next(option["value"] for option in json.loads((harness.BUILD / "meson-info/intro-buildoptions.json").read_text())
              if option["name"] == "prefix")
SETTINGS = """SlurmctldHost=login
SelectType=select/cons_tres
TaskPlugin=task/cgroup
ProctrackType=proctrack/cgroup
GresTypes=gpu
AccountingStorageType=accounting_storage/slurmdbd
AccountingStorageHost=login
AccountingStorageEnforce=associations,limits,qos
AccountingStorageTRES=gres/gpu
"""
SLURMDBD = """DbdHost=login
LogFile=/run/slurm/slurmdbd.log
PidFile=/run/slurm/slurmdbd.pid
StorageType=accounting_storage/mysql
StorageHost=127.0.0.1
StorageUser=slurm
StoragePass=slurm
"""
DATABASE = """
mkdir -p /run/db && chown mysql: /run/db
export TMPDIR=/run/db # a starting server deletes the temporary tables that it finds there
mariadb-install-db --no-defaults --user=mysql --datadir=/run/db/data --innodb-log-file-size=8M --skip-test-db >/run/db/made
socket=$(mariadb --print-defaults | grep -o "/run/[^ ]*sock")
install -d -o mysql "${socket%/*}"
setsid mariadbd --no-defaults --user=mysql --datadir=/run/db/data --innodb-log-file-size=8M --socket="$socket" \
    --bind-address=127.0.0.1 --skip-name-resolve >/run/slurm/mariadb.log 2>&1 </dev/null &
"""
# With libmariadb 11.8, slurmdbd dies of error 5027 if it has to create the database itself.
GRANT = "create database if not exists slurm_acct_db; grant all on slurm_acct_db.* to slurm@'127.0.0.1' identified by 'slurm'"
# Gives a machine terminals, a prefix, and an /etc of its own, in which the site's files are mounted again.
LAY_OUT = """
mkdir -p /run/etc/upper /run/etc/work
mount -t overlay -o lowerdir=/etc,upperdir=/run/etc/upper,workdir=/run/etc/work none /etc
mkdir -p /etc/divvy
for file in hosts passwd group slurm; do mount --bind "$0/$file" "/etc/$file"; done
mount --bind "$1" /etc/divvy
mount -t tmpfs none "$2"
mount -t tmpfs -o mode=755 none /var/spool
mkdir /dev/pts
mount -t devpts -o newinstance,ptmxmode=666 none /dev/pts
ln -s pts/ptmx /dev/ptmx
ln -s fd/0 /dev/stdin && ln -s fd/1 /dev/stdout && ln -s fd/2 /dev/stderr
chmod 1777 /dev/shm
mount -t tmpfs none /sys/bus
for gpu in /proc/driver/nvidia/gpus/*; do # slurmd -C of Slurm 24.11 crashes without this file
    echo 0 | install -D /dev/stdin "/sys/bus/pci/drivers/nvidia/${gpu##*/}/local_cpulist"
done
"""
# divvyd runs outside of its node's namespaces, but with its host name, users and boot ID.
AS_ON_NODE = """hostname "$0"
mount --bind "$1/passwd" /etc/passwd
mount --bind "$1/group" /etc/group
mount --bind "$1/$0/boot_id" /proc/sys/kernel/random/boot_id
shift
exec "$@"
"""
Done = subprocess.CompletedProcess


def require_cluster() -> None:
    require_slurm()
    host.require("overlay mounts")
    for name in ("slurmdbd", "mariadbd", "python3"):
        if not shutil.which(name, path=f"{ROOT}/usr/bin:{ROOT}/usr/sbin"):
            pytest.skip(f"{name} is not here")
    if not host.succeeds("unshare", "--net", "sh", "-c", "ip link add type bridge && ip link add type veth"):
        pytest.skip("the host lacks: network bridges")


class Machine(Place):
    """The login node, or with a `box` a GPU node."""

    def __init__(self, cluster: "Cluster", name: str, box: "harness.Box | None" = None) -> None:
        super().__init__(cluster.folder, name, box)
        self.cluster = cluster
        self.config = (box.divvy.root if box else self.dir) / "etc/divvy/divvy.yaml"  # its /etc/divvy/divvy.yaml
        self.config.parent.mkdir(parents=True, exist_ok=True)
        if box:
            self.divvy, self.machine = box.divvy, box.machine
            (self.dir / "log/sim").symlink_to(box.machine.folder)
            box.divvy.under = ["unshare", "--mount", "--uts", "sh", "-ec", AS_ON_NODE, name, cluster.folder]

    def _within(self) -> "tuple[list[str], dict[str, str]]":
        return super()._within()[0], self.cluster.env

    def boot(self) -> None:
        """Starts divvyd and the namespaces, but none of Slurm's daemons."""
        (self.dir / "ready").unlink(missing_ok=True)
        (self.dir / "boot_id").write_text(f"{uuid.uuid4()}\n")
        if self.box:
            self.divvy.start()
        self.enter()
        self.run("sh", "-ec", LAY_OUT, self.cluster.folder, self.config.parent, PREFIX)
        self.run("install", "-D", "-t", f"{PREFIX}/bin", self.cluster.folder / "systemctl", self.cluster.folder / "ssh")
        release = re.findall(r"\d+\.\d+", self.run("slurmd", "-V").stdout)[0]
        self.run("install", "-D", self.cluster.folder / "slice.so", f"{PREFIX}/libexec/divvy/slurm/{release}/slice.so")
        self.connect()

    def connect(self) -> None:
        login, port = self.cluster.login, f"port{self.pid}"
        if self is login:
            self.run("ip", "link", "add", "name", "eth0", "type", "bridge")
        else:
            harness.run("nsenter", "-t", login.pid, "-n", "ip", "link", "add", "name", port, "up", "master", "eth0",
                        "type", "veth", "peer", "name", "eth0", "netns", self.pid)
            login.run("ip", "neigh", "flush", "all")
        self.run("sh", "-ec", f"ip addr add {self.cluster.address(self)}/24 dev eth0; ip link set eth0 up")

    def systemctl(self, *words: str) -> None:
        """Takes restart and `disable --now`, for slurmctld, slurmdbd, slurmd and divvy-slurm-sync."""
        self.run("systemctl", *words)

    def power_off(self) -> None:
        """Its processes die at once, and Slurm requeues its jobs. Only the disk stays."""
        assert self.first
        self.first.kill()
        self.first.wait()
        self.clean()
        self.cluster.login.run("scontrol", "update", f"nodename={self.name}", "state=down", "reason=off")  # without SlurmdTimeout
        self.divvy.kill()
        harness.kill_all(self.divvy.processes)
        self.machine.sim("reboot", "--kill")
        shutil.rmtree(self.divvy.root / "run")
        for file in (self.dir / "log").glob("*.pid"):
            file.unlink()

    def power_on(self) -> None:
        self.boot()
        self.start("slurmd", "-b")  # it would tell a reboot by the uptime, which is the host's
        self.systemctl("enable", "--now", "divvy-slurm-sync")

    def findings(self) -> "list[str]":
        """The advice of `divvy slurm check`. Any other finding fails."""
        return [one["id"] for one in json.loads(self.run("divvy", "slurm", "check", "--json").stdout)["findings"]]

    def leases(self) -> "list[dict[str, typing.Any]]":
        return list(self.divvy.json("lease")["leases"])


class User:
    """An ordinary user, who logs in to the login node."""

    def __init__(self, cluster: "Cluster", name: str, uid: int) -> None:
        self.cluster, self.name, self.uid = cluster, name, uid
        self.home = cluster.folder / "home" / name
        self.home.mkdir(parents=True)
        os.chown(self.home, uid, uid)

    def session(self) -> "list[str]":
        """The words that run a command as this user, in their home directory."""
        return ["setpriv", f"--reuid={self.uid}", f"--regid={self.uid}", "--init-groups", "env", "-C", str(self.home),
                f"HOME={self.home}", f"USER={self.name}", f"LOGNAME={self.name}", "SHELL=/bin/bash"]

    def run(self, *words: object, on: "Machine | None" = None, **more: typing.Any) -> "Done[str]":
        return (on or self.cluster.login).run(*self.session(), *words, **more)

    def shell(self, lines: str, **more: typing.Any) -> "Done[str]":
        return self.run("bash", "-ec", lines, **more)

    def popen(self, *words: object, **more: typing.Any) -> "subprocess.Popen[typing.Any]":
        """Starts a command. It ends with the cluster at the latest."""
        before, env = self.cluster.login._within()
        return subprocess.Popen([*before, *self.session(), *map(str, words)], env=env, **more)

    def submit(self, command: str, *options: str) -> int:
        """With sbatch. `cluster.login.said(job)` is its output."""
        output = self.cluster.login.out / "%j.out"
        return int(self.run("sbatch", "--parsable", "-o", output, *options, "--wrap", command).stdout)


class RemoteShell:
    """The server of the `ssh` in this directory: runs a command on a machine of the cluster, as the calling user."""

    def __init__(self, cluster: "Cluster") -> None:
        self.cluster = cluster
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self.socket.bind(str(cluster.folder / "ssh.sock"))
        (cluster.folder / "ssh.sock").chmod(0o666)
        self.socket.listen()
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        with contextlib.suppress(OSError):  # closed
            while True:
                threading.Thread(target=self.serve, args=self.socket.accept()[:1], daemon=True).start()

    def serve(self, client: socket.socket) -> None:
        with client, contextlib.suppress(BrokenPipeError):
            message, fds = socket.recv_fds(client, 65536, 3)[:2]
            uid = struct.unpack("3i", client.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[1]
            status = self.execute(uid, *json.loads(message), fds)
            for fd in fds:
                os.close(fd)
            client.send(str(status).encode())

    def execute(self, uid: int, name: str, command: str, fds: "list[int]") -> int:
        for machine in self.cluster.machines:
            if machine.name == name and machine.first and machine.first.poll() is None:
                before, env = machine._within()
                session = next((user.session() for user in self.cluster.users if user.uid == uid), [])
                assert session or uid == 0
                return subprocess.run([*before, *session, "sh", "-c", command], env=env, check=False,
                                      stdin=fds[0], stdout=fds[1], stderr=fds[2]).returncode
        os.write(fds[2], f"ssh: connect to host {name} port 22: No route to host\n".encode())
        return 255

    def close(self) -> None:
        self.socket.shutdown(socket.SHUT_RDWR)
        self.socket.close()


class Cluster(contextlib.ExitStack):
    """`models` maps the GPUs of each node, such as "a30:2" or "a30 t4", to their modes. Nothing runs before `boot` or `up`."""

    def __init__(self, models: "dict[str, str] | list[tuple[str, str]] | None" = None) -> None:
        super().__init__()
        require_cluster()
        models = models or MODELS
        self.models = list(models.items() if isinstance(models, dict) else models)
        boxes = [self.enter_context(harness.Box()) for _ in self.models]
        self.folder = boxes[0].folder / "slurm"
        self.etc = self.folder / "slurm"  # /etc/slurm of all machines
        self.login = Machine(self, "login")
        # A node's cgroups are named after it, and belong to the host. So concurrent clusters need different names.
        self.nodes = [Machine(self, f"gpu{int(box.slot_env['DIVVY_SIM_SLOT']) + 1:02}", box) for box in boxes]
        self.machines = [self.login, *self.nodes]
        self.users = self.alice, self.bob, self.carol = [User(self, name, uid) for name, uid in USERS.items()]
        self.env: "dict[str, str]" = {}
        for node in self.nodes:
            node.config.write_text("mode_hold: 0s\n")

    def address(self, machine: Machine) -> str:
        return f"192.0.2.{self.machines.index(machine) + 1}"

    def write_shared_files(self) -> None:
        self.etc.mkdir()
        self.login.out.chmod(0o1777)
        (self.folder / "hosts").write_text(
            "127.0.0.1 localhost\n" + "".join(f"{self.address(one)} {one.name}\n" for one in self.machines))
        (self.folder / "passwd").write_text(pathlib.Path(f"{ROOT}/etc/passwd").read_text() + "".join(
            f"{user.name}:x:{user.uid}:{user.uid}::{user.home}:/bin/bash\n" for user in self.users))
        (self.folder / "group").write_text(pathlib.Path(f"{ROOT}/etc/group").read_text() + "".join(
            f"{user.name}:x:{user.uid}:\n" for user in self.users) + "students:x:2100:bob,carol\n")
        for name in ("systemctl", "ssh"):
            shutil.copy(HERE / name, self.folder)
        build_plugin(self.folder / "slice.so")

    def boot(self) -> "Cluster":
        """Separate servers, each with Divvy, and a database on the login node. /etc/slurm is empty."""
        self.write_shared_files()
        for node, (model, _) in zip(self.nodes, self.models):
            node.machine.up(*model.split())
        first = self.nodes[0].machine
        self.env = {"PATH": f"{harness.PROGRAMS}:{PREFIX}/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C.UTF-8",
                    "SSH_SERVER": str(self.folder / "ssh.sock"), "DIVVY_SIM": SIM, "DIVVY_DRIVER_ROOT": f"{SIM}/root",
                    **{name: first.env[name] for name in ("LD_LIBRARY_PATH", "DIVVY_NVML")},
                    **{name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")}}
        self.callback(self.down)
        self.callback(RemoteShell(self).close)
        self.login.boot()
        self.login.run("bash", "-ec", DATABASE)
        for node in self.machines[1:]:
            node.boot()
        return self

    def configure(self, *options: str, settings: str = "", gpu_type: str = "") -> "Cluster":
        """Writes /etc/slurm for whole GPUs with `settings`, then applies each node's `divvy slurm conf --diff OPTIONS`."""
        conf, gres = BASICS.replace("CR_Core", "CR_Core_Memory") + SETTINGS + settings, ""
        for node in self.nodes:
            count = len(node.machine.status()["cards"])
            conf += f"\nNodeName={node.name} CPUs=32 RealMemory=64000 Gres=gpu:{gpu_type and gpu_type + ':'}{count}"
            gres += f"NodeName={node.name} Name=gpu {gpu_type and f'Type={gpu_type} '}File=/dev/nvidia[0-{count - 1}]\n"
        (self.etc / "slurm.conf").write_text(f"{conf}\n{PARTITION}ALL TRESBillingWeights=CPU=1,GRES/gpu=64\n")
        (self.etc / "gres.conf").write_text(gres)
        (self.etc / "cgroup.conf").write_text(CGROUP_CONF)
        for node, (_, mode) in zip(self.nodes, self.models):
            gpus = [f"gpu{i}" for i in range(len(node.machine.status()["cards"]))]
            node.divvy.run("pool", *gpus, "slurm")
            for gpu, own in zip(gpus, itertools.cycle(mode.split())):
                node.divvy.run("mode", gpu, own)
            node.run("bash", "-eo", "pipefail", "-c", f"divvy slurm conf --diff {shlex.join(options)} | patch -d /etc/slurm -p1")
        return self

    def wait_for_database(self) -> None:
        harness.until(lambda: not self.login.run("mariadb", "-e", "select 1", check=False).returncode, "MariaDB answers", every=0.1)

    def start_accounting(self) -> None:
        (self.etc / "slurmdbd.conf").write_text(f"{SLURMDBD}SlurmUser=root\n")
        (self.etc / "slurmdbd.conf").chmod(0o600)
        self.wait_for_database()
        self.login.run("mariadb", "-e", GRANT)
        self.login.systemctl("restart", "slurmdbd")
        harness.until(lambda: self.login.run("ss", "-Hltn", "sport = 6819").stdout, "slurmdbd listens", every=0.1)

    def start(self) -> "Cluster":
        """Starts all of Slurm's daemons and sync, with the account `lab` for all users."""
        self.start_accounting()
        self.login.run("sacctmgr", "-i", "add", "cluster", "test")
        self.login.run("sacctmgr", "-i", "add", "account", "lab")
        self.login.run("sacctmgr", "-i", "add", "user", ",".join(USERS), "account=lab")
        return self.restart()

    def restart(self) -> "Cluster":
        """Restarts slurmctld, slurmd and sync, as after a change of /etc/slurm."""
        self.login.systemctl("restart", "slurmctld")
        for node in self.nodes:
            node.systemctl("restart", "slurmd")
            node.systemctl("enable", "--now", "divvy-slurm-sync")
        self.settled()
        return self

    def up(self, *options: str, settings: str = "") -> "Cluster":
        return self.boot().configure(*options, settings=settings).start()

    def page_blocks(self, heading: str) -> "list[str]":
        section = (harness.SOURCE / "docs/admin/cluster.md").read_text().split(f"## {heading}\n")[1].split("\n## ")[0]
        return [text.strip() + "\n" for language, text in re.findall(r"```(\w*)\n(.*?)```", section, re.S) if not language]

    def follow_page(self, heading: str, steps: slice = slice(None)) -> str:
        """Runs the commands of a section of docs/admin/cluster.md, for these nodes."""
        names = [node.name for node in self.nodes]
        modes = "\n".join(f"ssh {node.name} divvy mode gpu{i} {mode}" for node, (_, own) in zip(self.nodes, self.models)
                          for i, mode in zip(range(len(node.machine.status()["cards"])), itertools.cycle(own.split())))
        here = {"gpu01,gpu02,gpu03,gpu04": ",".join(names), "gpu01 gpu02 gpu03": " ".join(names), "gpu01,gpu02,gpu03": ",".join(names),
                "server=gpu01": f"server={names[0]}", "server=gpu03": f"server={names[-1]}",
                "ssh gpu01 divvy mode all whole": modes, "ssh gpu02 divvy mode all whole": "", "ssh gpu03 divvy mode gpu0 gpu1 whole": ""}
        commands = re.sub("|".join(here), lambda found: here[found[0]], "".join(self.page_blocks(heading)[steps]))
        return str(self.login.run("bash", "-ec", f"HOME={self.login.dir}\n{commands}", timeout=10 * harness.PATIENCE).stdout)

    def adapt_files(self) -> None:
        """Gives the generated files this host's paths, a prompt scheduler, and more CPUs than the host has."""
        conf = self.login.dir / "slurm/slurm.conf"
        text = re.sub(r" CPUs=.* RealMemory=\d+", " CPUs=32 RealMemory=64000", conf.read_text())
        text = re.sub(r"DefCpuPerGPU=\d+", "DefCpuPerGPU=8", text)
        text = re.sub(r"SchedulerParameters=.*\n", "", text)
        script = conf.with_name("job_submit.lua")
        script.write_text(re.sub(r"cpus = \d+", "cpus = 8", script.read_text()))
        added = re.findall(r"^(?:\w+File|SlurmdSpoolDir|MailProg|SchedulerParameters|SlurmdParameters)=.*\n", BASICS, re.M)
        conf.write_text(re.sub(r"DefMemPerCPU=\d+", "DefMemPerCPU=500", text) + "".join(added))
        (self.login.dir / "slurm/cgroup.conf").write_text(CGROUP_CONF + "ConstrainRAMSpace=yes\n")
        with open(conf.with_name("slurmdbd.conf"), "a") as file:
            file.write("LogFile=/run/slurm/slurmdbd.log\nPidFile=/run/slurm/slurmdbd.pid\n")

    def grow(self) -> "Cluster":
        """Instead of `configure` and `start`: sets up the booted servers by that page alone."""
        for node in self.nodes:
            node.divvy.run("pool", "all", "queue")
        self.wait_for_database()
        self.login.run("chown", "slurm", "/run/slurm")
        self.follow_page("Set up the cluster", slice(3))
        self.adapt_files()
        self.follow_page("Set up the cluster", slice(3, None))
        self.settled()
        return self

    def settled(self) -> None:
        harness.until(lambda: all(self.login.state(node.name) in ("idle", "mixed", "allocated") for node in self.nodes),
                      "all nodes are in service", every=0.3)

    def down(self) -> None:
        for machine in reversed(self.machines):
            machine.down()
        for node in self.nodes:
            node.clean()
