"""reference_server.py - a preset of divvy-sim as a host with its own users, set up from the manual.

    with Server(box, "lab") as server:
        server.first_day({"anna": "nlp-lab"}, modes={"gpu2": "shared"})
        job = server.submit("anna", "--gpu-mem", "4G")
        assert server.gpus_of(job) == [2]

Commands run in a private mount namespace with overlays on /etc and /var/lib, so useradd and
divvy setup do their real work and the host does not change. A container also has a PID namespace,
read-only cgroups and Docker's default capabilities. There is no systemd; tests/long/vm/machine covers that.
"""
import json
import re
import shlex
import shutil
import subprocess

import real_nvml
from harness import ENDED, PROGRAMS, SOURCE, Box, Failed, run, until, write_program
from host import has, require

NOT_ALL_PROVED = 17
CONTAINER_CAPABILITIES = ("chown", "dac_override", "fowner", "fsetid", "kill", "setgid", "setuid", "setpcap",
                          "net_bind_service", "net_raw", "sys_chroot", "mknod", "audit_write", "setfcap")
BOOT = """
mount -t tmpfs -o mode=755 none layers
mount --bind "$0" programs
mkdir -p plugins/cuda && mount --bind "$0/shim/" plugins/cuda  # programs/shim links there
[ ! -d "$0/freeze" ] || { mkdir -p plugins/freeze && mount --bind "$0/freeze/" plugins/freeze; }
for dir in /etc /var/lib; do
    mkdir -p layers/upper$dir layers/work$dir
    mount -t overlay -o lowerdir=$dir,upperdir=$PWD/layers/upper$dir,workdir=$PWD/layers/work$dir none $dir
done
for dir in /run /var/log; do mount -t tmpfs -o mode=755 none $dir; done
for dir in /etc/divvy /var/lib/divvy /run/divvy; do
    mkdir -p $dir "$DIVVY_ROOT$dir"
    mount --bind "$DIVVY_ROOT$dir" $dir
done
ln -s "$DIVVY_ROOT/divvyd.log" /var/log/
"""
READ_ONLY_CGROUPS = "for dir in $(findmnt -lno TARGET -t cgroup,cgroup2); do mount -o remount,bind,ro $dir; done\n"
STAND_INS = {
    # setup writes a real server's configuration only without DIVVY_ROOT. divvyd keeps the variable,
    # which gives it cgroups apart from those of a Divvy on the host.
    "sudo": '[ "$1 $2" != "divvy setup" ] || unset DIVVY_ROOT\nexec "$@"',
    "nvidia-smi": "exec divvy-probe",
}
# A service that keeps every GPU open while it runs.
MONITOR = """[ "$2" = dcgm-exporter ] || exit 3
case $1 in
start) divvy-sim fault all in-use && touch /run/dcgm-exporter ;;
stop) divvy-sim fault all none nvswitch && rm /run/dcgm-exporter ;;
*) test -e /run/dcgm-exporter || exit 3 ;;
esac"""


def shell_lines(page: str, heading: str, next_heading: str) -> list[str]:
    section = (SOURCE / "docs/admin" / page).read_text().split(f"{heading}\n")[1].split(f"\n{next_heading}\n")[0]
    return "".join(re.findall(r"^```sh\n(.*?)^```$", section, re.MULTILINE | re.DOTALL)).splitlines()


def first_day_commands(users: dict[str, str], modes: dict[str, str]) -> list[str]:
    """The manual's commands, with this site's users and groups in place of its examples, a first job, and its modes."""
    groups, commands = sorted(set(users.values())), []
    for line in (*shell_lines("install.md", "## Set up the server", "## Review the initial limits"),
                 *shell_lines("walkthrough.md", "### Start with one GPU", "### Set a quota"),
                 *shell_lines("walkthrough.md", "### Move everybody to the queue", "## 4. Prove it with two real jobs")):
        if "groupadd" in line:
            commands += [line.replace("nlp-lab", group) for group in groups]
        elif "usermod" in line:
            commands += [line.replace("nlp-lab", group).replace("anna", user) for user, group in users.items()]
        elif "divvy verify --all" in line:
            continue  # test_verify_all.py runs it; the shorter test follows once the GPUs take jobs
        elif "divvy pool gpu0 queue" in line:
            commands += [line, "sudo divvy run --gpu-mem 8G -- nvidia-smi -L"]
        elif "divvy pool all queue" in line:
            commands += [line, "sudo divvy verify"]
        elif not line.startswith("sudo systemctl"):
            commands.append(line.replace("--group nlp-lab", " ".join(f"--group {group}" for group in groups)))
    return commands + [f"sudo divvy mode {gpu} {mode}" for gpu, mode in modes.items()]


class Server:
    def __init__(self, box: Box, name: str, container: bool = False, sim_options: tuple[str, ...] = ()) -> None:
        """`name` is a preset, or GPUs such as a100-80gb:2."""
        require("overlay mounts", *(["PID namespaces"] if container else []))
        self.folder = box.folder
        box.machine.up(*([name] if ":" in name else ["--server", name]), *sim_options)
        if name == "desk":  # root's, as on a real host
            (box.machine.folder / "root/run").mkdir(mode=0o755, exist_ok=True)
        for directory in ("bin", "layers", "programs", "home"):
            (self.folder / directory).mkdir(mode=0o755)
        for program, script in STAND_INS.items():
            self.install(program, script)
        programs = self.folder / "programs"  # users may be unable to enter the build directory
        mps_control = box.machine.folder / "root/usr/bin/nvidia-cuda-mps-control"
        mps_control.unlink()
        mps_control.symlink_to(programs / "divvy-sim")
        self.env = {**box.divvy.env, "PATH": f"{self.folder}/bin:{programs}:/usr/sbin:/usr/bin:/sbin:/bin",
                    "LD_LIBRARY_PATH": f"{programs}/sim/lib", "DIVVY_BOARDS": str(SOURCE / "boards"),
                    "DIVVY_PRESETS": str(shutil.copytree(SOURCE / "presets", self.folder / "presets")),
                    "DIVVY_NVML": f"{programs}/sim/lib/libnvidia-ml.so.1", **real_nvml.variables(box.machine.folder, PROGRAMS)}
        namespaces = ["--pid", "--kill-child", "--mount-proc"] if container else []
        boot = BOOT + (READ_ONLY_CGROUPS if container else "") + "echo ready; cat; exit"
        self.init = subprocess.Popen(["unshare", "--mount", *namespaces, "bash", "-ec", boot, PROGRAMS], env=self.env,
                                     cwd=self.folder, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        assert self.init.stdout and self.init.stdout.readline() == "ready\n", "the server's mounts failed"
        self.enter = ["nsenter", f"--mount=/proc/{self.init.pid}/ns/mnt"]
        if container:
            self.enter += [f"--pid=/proc/{self.init.pid}/ns/pid_for_children", "setpriv", "--inh-caps=-all",
                           "--bounding-set=-all,+" + ",+".join(CONTAINER_CAPABILITIES)]

    def __enter__(self) -> "Server":
        return self

    def __exit__(self, *_: object) -> None:
        """Stops jobs and divvyd in order, so that they remove their cgroups."""
        try:
            if self.shell("divvy status", check=False).returncode == 0:
                self.cancel(*(job["id"] for job in self.divvy("queue")["jobs"]))
                self.shell(f"kill {self.divvy('status')['pid']}")
                until(lambda: self.shell("divvy status", check=False).returncode, "divvyd stops")
        finally:
            self.init.communicate()

    def install(self, program: str, script: str) -> None:
        write_program(self.folder / "bin" / program, f"#!/bin/sh\n{script}\n")

    def shell(self, command: str, user: str = "", check: bool = True, **more) -> "subprocess.CompletedProcess[str]":
        """Runs a command line as root, or as a user who has just logged in."""
        login = ["setpriv", f"--reuid={user}", "--regid=users", "--init-groups"] if user else []
        home = self.folder / "home" / user
        return run(*self.enter, *login, "sh", "-c", f"cd || exit\n{command}", env={**self.env, "HOME": str(home)},
                   check=check, **more)

    def divvy(self, verb: str, *words: object, user: str = "") -> dict:
        return json.loads(self.shell(shlex.join(["divvy", verb, "--json", *map(str, words)]), user).stdout)

    def add_users(self, *users: str) -> None:
        for user in users:
            self.shell(f"(id {user} || useradd -M -l -g users {user}) && install -d -o {user} {user}")

    def start_monitor(self) -> None:
        self.install("systemctl", MONITOR)
        self.shell("install -D /dev/null /etc/systemd/system/dcgm-exporter.service && systemctl start dcgm-exporter")

    def start_program(self, name: str, gpu: int, memory: str, user: str = "", kind: str = "compute") -> int:
        """Starts an unmanaged process on a GPU and returns its PID."""
        pid = int(self.shell(f"cp $(command -v divvy-probe) {name}\n"
                             f"DIVVY_SIM_PROCESS={kind} CUDA_VISIBLE_DEVICES={self.cards()[gpu]['uuid']} "
                             f"./{name} --mem {memory} --seconds 600 >/dev/null 2>&1 & echo $!", user).stdout)
        size = int(memory[:-1]) << {"M": 20, "G": 30}[memory[-1]]
        until(lambda: any(p["pid"] == pid and p["memory_bytes"] >= size for p in self.cards()[gpu]["processes"]),
              f"{name} has its memory on gpu{gpu}")
        return pid

    def first_day(self, users: dict[str, str], modes: dict[str, str], unproved: tuple[str, ...] = (),
                  until_command: str = "") -> None:
        """Every command must succeed, and verify must prove all its promises except `unproved`.

        Stops before the first command that contains `until_command`.
        """
        if not (has("device filter") and has("device nodes")):
            unproved += ("neighbour",)
        self.add_users(*users)
        for command in first_day_commands(users, modes):
            if until_command and until_command in command:
                return
            done = self.shell(command, check="divvy verify" not in command)
            print(f"$ {command}\n{done.stdout}{done.stderr}")
            if "divvy setup" in command:
                assert "setsid divvyd >>/var/log/divvyd.log" in done.stdout
            assert done.returncode in (0, NOT_ALL_PROVED), done.stdout + done.stderr
            assert set(re.findall(r"^(\S+)  .* not proved ", done.stdout, re.MULTILINE)) <= set(unproved), done.stdout

    def cards(self) -> list[dict]:
        """The simulator's view, which does not depend on Divvy's."""
        return json.loads(self.shell("divvy-sim status --json").stdout)["cards"]

    def pids_on(self, gpu: int) -> list[int]:
        return [process["pid"] for process in self.cards()[gpu]["processes"]]

    def submit(self, user: str, *options: str, memory: str = "1G", seconds: int = 600) -> int:
        """Submits a job that prints its user and devices, then holds GPU memory."""
        command = f"id -un; exec divvy-probe --json --mem {memory} --seconds {seconds}"
        return self.divvy("submit", *options, "--", "sh", "-c", command, user=user)["id"]

    def devices_of(self, job: "int | str") -> list[dict]:
        """Waits for the job to start, and returns the devices that CUDA showed it."""
        shown: dict = {}

        def output() -> list[str]:
            shown.update(self.divvy("show", job))
            text = self.shell(f"divvy logs {job}", shown["user"], check=False).stdout
            assert shown["state"] not in ENDED or shown["state"] == "completed", f"{shown}\n{text}"
            return [line for line in text.splitlines() if not line.startswith("divvy")] if "}\n" in text else []
        try:
            user, report = until(output, f"job {job} opens its GPU", every=0.1)
        except Failed as error:
            raise Failed(f"{error}: {shown.get('reason')}") from None
        shown.update(self.divvy("show", job))  # it may have started between the last two commands
        assert user == shown["user"] != "root"
        devices = json.loads(report)["devices"]
        assert sorted(d["uuid"] for d in devices) == sorted(p.get("uuid") or p["card_uuid"] for p in shown["place"])
        return devices

    def gpus_of(self, job: "int | str") -> list[int]:
        """The GPU of each device of the job; a MIG device must still exist."""
        devices, ordinals = self.devices_of(job), {}
        for card in self.cards():
            for device in (card, *(ci for gi in card["gpu_instances"] for ci in gi["compute_instances"])):
                ordinals[device["uuid"]] = card["ordinal"]
        return sorted(ordinals[device["uuid"]] for device in devices)

    def reason(self, job: int) -> str:
        """Why a job that must be pending waits."""
        shown = self.divvy("show", job)
        assert shown["state"] == "pending", shown
        return self.divvy("why", job)["summary"]

    def cancel(self, *jobs: int) -> None:
        for job in jobs:
            self.shell(f"divvy cancel {job}; divvy wait {job}", check=False)

    def assert_sound(self) -> None:
        """No GPU is disabled, no job has failed, and no user's job was restarted."""
        assert [card for card in self.divvy("health")["cards"] if card["state"] != "ok" or not card["takes_jobs"]] == []
        assert [card["quarantine"] for card in self.divvy("gpus")["cards"] if card["quarantine"]] == []
        assert [(job["id"], job["reason"]) for job in self.divvy("queue", "--ended")["jobs"]
                if job["state"] not in ("completed", "cancelled") or (job["uid"] and (job["attempt"] or 0) > 1)] == []
