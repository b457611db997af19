"""Servers that boot Debian's systemd and sshd in containers, each with simulated GPUs.

They have users, shared home directories and a driver, but neither Divvy nor Slurm. Commands reach them through SSH, so
each runs in a real login. The caller needs a network and a mount namespace of its own, which three-hosts gives it.

    with booted_site(root, packages, {"gpu01": "a100-80gb:4"}) as site:
        site.hosts[0].run("alice", "divvy queue")
"""

import contextlib
import os
import pathlib
import re
import select
import shlex
import shutil
import signal
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

USERS = {"admin": 2000, "alice": 2001, "bob": 2002}
PASSWORD = "correct-horse"  # of admin, for SSH and sudo
NETWORK = "10.117.0"
PATIENCE = 900  # seconds for a command
SIM = "/var/lib/divvy-sim"
DRIVER = {"DIVVY_SIM": SIM, "DIVVY_DRIVER_ROOT": f"{SIM}/root"}
ANSWERS = {r"\(yes/no\S*\)\? $": "yes", r"[Pp]assword( for admin)?: $": PASSWORD}

# systemd-nspawn mounts the controllers of cgroup v1 read-only.
INIT = """#!/bin/sh
for hierarchy in /sys/fs/cgroup/*/; do
    ! mountpoint -q "$hierarchy" || mount -o remount,bind,rw "$hierarchy"
done
exec /lib/systemd/systemd
"""

# Does what the kernel module does at boot. /etc/lost-gpu has the number of a GPU that does not come up.
LOAD_DRIVER = """#!/bin/sh -e
if [ -d $DIVVY_SIM/root ]; then divvy-sim reboot; else divvy-sim up "$(cat /etc/gpus)"; fi
truncate --no-create --size 0 $DIVVY_DRIVER_ROOT/dev/kmsg
find $DIVVY_DRIVER_ROOT/dev -maxdepth 1 -name 'nvidia*' -type c -exec cp -a -t /dev {} +
mkdir -p /dev/nvidia-caps $DIVVY_DRIVER_ROOT/etc
ln -sfT /etc/slurm $DIVVY_DRIVER_ROOT/etc/slurm # the doctor takes that directory for the machine's root
mount --bind $DIVVY_DRIVER_ROOT/dev/nvidia-caps /dev/nvidia-caps
mount --bind $DIVVY_DRIVER_ROOT/proc/driver /proc/driver
if [ -e /etc/lost-gpu ]; then
    divvy-sim fault "gpu$(cat /etc/lost-gpu)" lost
    rm -f "/dev/nvidia$(cat /etc/lost-gpu)" "$DIVVY_DRIVER_ROOT/dev/nvidia$(cat /etc/lost-gpu)"
fi
"""

DRIVER_UNIT = """[Unit]
DefaultDependencies=no
After=systemd-remount-fs.service
Before=sysinit.target divvy-filter.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/sbin/load-driver
[Install]
WantedBy=sysinit.target
"""


def here(*words):
    return subprocess.run([str(word) for word in words], check=True, stdout=subprocess.PIPE, text=True).stdout


def wait_for(condition, what, patience=PATIENCE):
    end = time.monotonic() + patience
    while not (result := condition()):
        assert time.monotonic() < end, f"waited in vain until {what}"
        time.sleep(1)
    return result


def own_cgroups():
    """The directory of this process's cgroup in each hierarchy."""
    mounts = [line.split() for line in pathlib.Path("/proc/self/mounts").read_text().splitlines()]
    for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, path = line.split(":", 2)
        kind, wanted = ("cgroup", controllers.split(",")[0]) if controllers else ("cgroup2", "rw")
        for _, mount, mounted, options, *_ in mounts:
            if mounted == kind and wanted in options.split(","):
                yield pathlib.Path(mount + path)
                break


def remove_cgroups(tops):
    for top in tops:
        for directory, _, _ in os.walk(top, topdown=False):
            with contextlib.suppress(OSError):
                os.rmdir(directory)
    return not any(top.exists() for top in tops)


class Host:
    def __init__(self, site, name, address, gpus):
        self.site, self.name, self.address, self.gpus = site, name, address, gpus
        self.folder = site.folder / name
        self.root = self.folder / "root"
        self.cgroups = [parent / f"{site.folder.name}-{name}" for parent in own_cgroups()]
        self.container = None

    def write(self, path, text, mode=0o644):
        file = self.root / path.lstrip("/")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        file.chmod(mode)

    def create_disk(self):
        upper, work = self.folder / "upper", self.folder / "work"
        for folder in (self.root, upper, work):
            folder.mkdir(parents=True)
        layers = f"lowerdir={self.site.folder}/base,upperdir={upper},workdir={work}"
        here("mount", "-t", "overlay", "-o", layers, "overlay", self.root)
        self.write("/etc/hostname", f"{self.name}\n")
        self.write("/etc/machine-id", os.urandom(16).hex() + "\n")
        others = "".join(f"{host.address} {host.name}\n" for host in self.site.hosts if host is not self)
        self.write("/etc/hosts", f"127.0.0.1 localhost\n127.0.1.1 {self.name}\n{others}")  # as Debian's installer does
        self.write("/sbin/container-init", INIT, 0o755)

    def create_users(self):
        here("chroot", self.root, "groupadd", "--gid=3000", "lab")
        for name, uid in USERS.items():
            group = "sudo" if name == "admin" else "lab"
            here("chroot", self.root, "useradd", "--user-group", f"--uid={uid}", "-G", group, "-s/bin/bash", name)
        subprocess.run(["chroot", self.root, "chpasswd"], input=f"admin:{PASSWORD}\n", text=True, check=True)

    def install_driver(self):
        """Beside the package system, because the simulator's package depends on Divvy."""
        driver = self.root / "opt/driver"
        here("dpkg-deb", "--extract", *self.site.packages.glob("divvy-sim_*.deb"), self.folder / "unpacked")
        here("dpkg-deb", "--extract", *self.site.packages.glob("divvy_*.deb"), self.folder / "unpacked")
        shutil.move(self.folder / "unpacked/usr", driver)
        (self.root / "usr/local/bin/divvy-sim").symlink_to("/opt/driver/bin/divvy-sim")
        (libraries,) = driver.glob("lib/*/divvy/sim")
        self.write("/etc/ld.so.conf.d/driver.conf", f"/{libraries.relative_to(self.root)}\n")
        here("chroot", self.root, "ldconfig")
        variables = [f"{name}={value}" for name, value in DRIVER.items()]
        self.write("/etc/environment", "\n".join(variables) + "\n")
        self.write("/etc/systemd/system.conf.d/driver.conf", f"[Manager]\nDefaultEnvironment={' '.join(variables)}\n")
        self.write("/etc/systemd/system/divvyd.service.d/driver.conf", f"[Service]\nReadWritePaths={SIM}\n")
        self.write("/etc/sudoers.d/driver", f'Defaults env_keep += "{" ".join(DRIVER)}"\n', 0o440)
        self.write("/etc/gpus", self.gpus)
        self.write("/sbin/load-driver", LOAD_DRIVER, 0o755)
        self.write("/etc/systemd/system/driver.service", DRIVER_UNIT)
        here("chroot", self.root, "systemctl", "--quiet", "enable", "driver.service")
        here("chroot", self.root, "systemctl", "--quiet", "mask", "apt-daily.timer", "apt-daily-upgrade.timer")

    def connect(self):
        here("ip", "netns", "add", self.name)
        here("ip", "link", "add", self.name, "type", "veth", "peer", "name", "eth0", "netns", self.name)
        here("ip", "link", "set", self.name, "master", "switch", "up")
        here("ip", "-n", self.name, "address", "add", f"{self.address}/24", "dev", "eth0")
        here("ip", "-n", self.name, "link", "set", "eth0", "up")

    def power_on(self):
        for cgroup in self.cgroups:
            cgroup.mkdir()
            for name in ("cpuset.cpus", "cpuset.mems"):
                if (cgroup / name).exists():
                    (cgroup / name).write_text((cgroup.parent / name).read_text())
        enter = "".join(f"echo $$ >{shlex.quote(str(cgroup))}/cgroup.procs; " for cgroup in self.cgroups)
        uptime = int(time.clock_gettime(time.CLOCK_BOOTTIME))  # Slurm notices a reboot by the uptime
        command = f"""
            unshare --time --boottime=-{uptime} systemd-nspawn --keep-unit --register=no --console=passive
            --resolv-conf=off --link-journal=no --hostname={self.name} --network-namespace-path=/run/netns/{self.name}
            --capability=CAP_NET_ADMIN,CAP_BPF,CAP_IPC_LOCK --system-call-filter=bpf
        """.split()
        shared = [f"--bind={self.site.folder}/home:/home", f"--bind-ro={self.site.folder}/packages:/packages"]
        with open(self.folder / "console", "a") as console:
            self.container = subprocess.Popen(
                ["sh", "-ec", enter + 'exec "$@"', "sh", *command, *shared, "-D", self.root, "/sbin/container-init"],
                env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"},
                stdin=subprocess.DEVNULL,
                stdout=console,
                stderr=console,
            )

    def wait_for_boot(self):
        def has_booted():
            assert self.container.poll() is None, (self.folder / "console").read_text()
            return self.run("admin", "systemctl is-system-running", check=False).stdout in ("running\n", "degraded\n")

        wait_for(has_booted, f"{self.name} has booted")

    def init_pids(self):
        pid = self.container.pid
        return pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()

    def cut_power(self):
        if self.container and self.container.poll() is None:
            for pid in self.init_pids():
                os.kill(int(pid), signal.SIGKILL)

    def wait_until_off(self):
        if self.container:
            self.container.wait(PATIENCE)
        wait_for(lambda: remove_cgroups(self.cgroups), f"the cgroups of {self.name} are removed")

    def reboot(self):
        self.type("sudo systemctl reboot", check=False)  # it may close the connection
        self.wait_until_off()
        self.power_on()
        self.wait_for_boot()

    def ssh(self, user, *options):
        return ["ssh", "-F", str(self.site.folder / "ssh_config"), *options, f"{user}@{self.address}"]

    def run(self, user, script, check=True):
        done = subprocess.run(
            [*self.ssh(user), script], stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=PATIENCE
        )
        assert done.returncode == 0 or not check, f"{user}@{self.name}: {script}\n{done.stdout}{done.stderr}"
        return done

    def type(self, script, check=True):
        """Runs it on the administrator's terminal, and answers the prompts of ssh and sudo. Returns the screen."""
        command = [*self.ssh("admin", "-tt"), f"bash -ec {shlex.quote(script)}"]
        screen, answered = "", 0
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as terminal:
            while select.select([terminal.stdout], [], [], PATIENCE)[0] and (data := terminal.stdout.read(65536)):
                screen += data.decode(errors="replace").replace("\r", "")
                for prompt, answer in ANSWERS.items():
                    if re.search(prompt, screen[answered:]):
                        terminal.stdin.write(f"{answer}\n".encode())
                        answered = len(screen)
            with contextlib.suppress(subprocess.TimeoutExpired):
                terminal.wait(30)
            terminal.kill()
        assert terminal.returncode == 0 or not check, f"admin@{self.name}: {script}\n{screen}"
        return screen

    def as_root(self, script, check=True):
        screen = self.type(f"sudo -H bash -lec {shlex.quote('cd; ' + script)}", check)
        return re.sub(r"^\[sudo\] password for admin: \n", "", screen)


class Site:
    def __init__(self, folder, packages, gpus):
        self.folder, self.packages = folder, packages
        self.hosts = [Host(self, name, f"{NETWORK}.{11 + i}", gpus[name]) for i, name in enumerate(gpus)]

    def on_each(self, action):
        with ThreadPoolExecutor() as pool:
            return list(pool.map(action, self.hosts))

    def create_network(self):
        """The caller is the users' own computer."""
        here("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", "/run")
        here("ip", "link", "set", "lo", "up")
        here("ip", "link", "add", "switch", "up", "type", "bridge")
        here("ip", "address", "add", f"{NETWORK}.1/24", "dev", "switch")

    def remove_network(self):
        """So that another site can follow in the same namespaces."""
        for link in ("switch", *(host.name for host in self.hosts)):
            subprocess.run(["ip", "link", "delete", link])

    def create_homes(self):
        key = self.folder / "key"
        here("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key)
        (self.folder / "ssh_config").write_text(
            f"IdentityFile {key}\nBatchMode yes\nStrictHostKeyChecking no\nUserKnownHostsFile /dev/null\nLogLevel QUIET\n"
        )
        for name, uid in USERS.items():
            home = self.folder / "home" / name
            (home / ".ssh").mkdir(parents=True)
            shutil.copy(f"{key}.pub", home / ".ssh/authorized_keys")
            here("chown", "-R", f"{uid}:{uid}", home)

    def power_on(self):
        for host in self.hosts:
            host.power_on()
        self.on_each(Host.wait_for_boot)

    def cut_power(self):
        for host in self.hosts:
            host.cut_power()
        self.on_each(Host.wait_until_off)


@contextlib.contextmanager
def booted_site(root, packages, gpus):
    """`root` is a Debian system, `packages` has Divvy's, and `gpus` maps each host's name to its GPUs."""
    umask = os.umask(0o022)
    folder = pathlib.Path(tempfile.mkdtemp(prefix="divvy-hosts-", dir="/var/tmp"))
    site = Site(folder, packages, gpus)
    try:
        for name, source in (("base", root), ("packages", packages)):  # options cannot hold every path
            (folder / name).mkdir()
            here("mount", "--bind", "-o", "ro", source, folder / name)
        site.create_network()
        site.create_homes()
        for step in (Host.create_disk, Host.create_users, Host.install_driver, Host.connect):
            for host in site.hosts:
                step(host)
        site.power_on()
        yield site
    finally:
        site.cut_power()
        site.remove_network()
        for mount in (*(host.root for host in site.hosts), folder / "base", folder / "packages"):
            if os.path.ismount(mount) or mount.name != "root":
                subprocess.run(["umount", "--lazy", mount])
        shutil.rmtree(folder)
        os.umask(umask)
