"""
cluster.py - a Kubernetes of one node for tests, on loopback.

    with Cluster(folder) as cluster:
        cluster.kubectl("get", "nodes")
        cluster.restart("kubelet")

etcd, API server, scheduler, containerd and kubelet run in mounts and process numbers of their
own: nothing of them is seen outside but the folder, and when their first process ends, all do.
Pods share the network of the machine, so there is no network to set up. There is one image,
localhost/busybox:1; `load` adds others. Who knows the API server's token is an administrator.

KUBERNETES_PROGRAMS is the PATH with the programs, as scripts/fetch-kubernetes prints it.
"""
import json
import os
import pathlib
import shutil
import socket
import subprocess
import time
import types
import typing

import images
import real_nvml
from harness import Failed, run

NODE, IMAGE, TOKEN = "127.0.0.1", images.BUSYBOX, "let-me-in"
# What Divvy's DRA driver uses, and what is off before Kubernetes 1.36
GATES = "DRAPartitionableDevices=true,DRAExtendedResource=true,DRADeviceTaints=true"
GROUPS = pathlib.Path("/sys/fs/cgroup")
PATIENCE = 300  # seconds for one command
# The kubelet sets these; it finds them set, in files of its own.
SETTINGS = {"vm/overcommit_memory": 1, "vm/panic_on_oom": 0, "kernel/panic": 10, "kernel/panic_on_oops": 1,
            "kernel/keys/root_maxkeys": 1000000, "kernel/keys/root_maxbytes": 25000000}
INSIDE = """set -e
for folder in /run /var/lib /var/log /dev/shm; do mount -t tmpfs tmpfs $folder; done
mkdir -p /var/lib/kubelet /run/containerd
mount --bind "$1/kubelet" /var/lib/kubelet
for file in "$1"/settings/*; do mount --bind "$file" "/proc/sys/$(basename "$file" | tr + /)"; done
mount --make-rshared /
touch "$1/ready"
exec sleep 3600"""


def has_claims() -> bool:
    """Does this Kubernetes have resource.k8s.io/v1, and the gates? It does from 1.34 on."""
    path = os.environ.get("KUBERNETES_PROGRAMS", "")
    return bool(path) and "v1.33" not in run("kubelet", "--version", env={**os.environ, "PATH": path}).stdout


def has_names_under_dra() -> bool:
    """Can pods request nvidia.com/… from a DRA driver? In 1.34, a finished pod keeps such a device."""
    path = os.environ.get("KUBERNETES_PROGRAMS", "")
    return has_claims() and "v1.34" not in run("kubelet", "--version", env={**os.environ, "PATH": path}).stdout


def hierarchies() -> "list[pathlib.Path]":
    """All in one folder, or a folder for each controller (version 1)."""
    return [GROUPS] if (GROUPS / "cgroup.controllers").exists() else [one for one in GROUPS.iterdir() if one.is_dir()]


def free_port() -> int:
    with socket.socket() as one:
        one.bind(("127.0.0.1", 0))
        return one.getsockname()[1]


def spare_time() -> float:
    """A clock that runs while the machine has nothing to do, and else at a tenth of the speed."""
    up, idle = map(float, pathlib.Path("/proc/uptime").read_text().split())
    return idle / (os.cpu_count() or 1) + up / 10


def until(true: "typing.Callable[[], typing.Any]", what: str, patience: float = 30, every: float = 0.1) -> typing.Any:
    """Like harness.until(), but `patience` is in seconds of spare_time()."""
    end = spare_time() + patience
    while True:
        asked = time.monotonic()
        value = true()
        if value:
            return value
        if spare_time() > end:
            raise Failed(f"not within {patience:g} s: {what}")
        time.sleep(max(every, time.monotonic() - asked))


class Cluster:
    def __init__(self, folder: pathlib.Path, gates: str = "", report: str = "1s",
                 controllers: str = "*,-node-lifecycle-controller",  # without a network no node is ready
                 tell: "typing.Callable[[str], None]" = lambda _: None, kubelet_root: str = "/var/lib/kubelet") -> None:
        """
        `gates`: features that are on, "A=true,B=true". `report`: how often the kubelet tells its numbers.
        `tell`: is called with each thing that has come true.
        """
        self.folder, self.gates, self.report, self.controllers, self.tell = folder, gates, report, controllers, tell
        self.env = {**os.environ, "PATH": f"{os.environ['KUBERNETES_PROGRAMS']}:{os.environ['PATH']}",
                    "KUBECONFIG": str(folder / "kubeconfig")}
        self.programs: dict[str, tuple[list[str], subprocess.Popen[bytes]]] = {}
        self.kubelet_root = kubelet_root
        self.group = f"divvy-{folder.name}"
        self.api, self.etcd, self.peer, self.port = (free_port() for _ in range(4))

    # ---- files

    def write(self, name: str, text: str) -> str:
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return str(path)

    def write_files(self) -> None:
        for name in ("kubelet", "cdi", "log", "pods", "containerd", "cni"):
            (self.folder / name).mkdir()
        for name, value in SETTINGS.items():
            self.write("settings/" + name.replace("/", "+"), f"{value}\n")
        self.write("tokens", f"{TOKEN},admin,admin,system:masters\n")
        run("openssl", "genrsa", "-out", self.folder / "accounts.key", "2048")
        self.write("kubeconfig", json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "it",
            "clusters": [{"name": "it", "cluster": {"server": f"https://127.0.0.1:{self.api}",
                                                    "insecure-skip-tls-verify": True}}],
            "users": [{"name": "it", "user": {"token": TOKEN}}],
            "contexts": [{"name": "it", "context": {"cluster": "it", "user": "it"}}]}))
        self.write("kubelet.yaml", json.dumps({
            "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration", "address": "127.0.0.1",
            "port": self.port, "healthzPort": 0, "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
            "authorization": {"mode": "AlwaysAllow"}, "containerRuntimeEndpoint": "unix:///run/containerd/containerd.sock",
            "podLogsDir": str(self.folder / "pods"), "volumePluginDir": str(self.folder / "kubelet/volume-plugins"),
            "resolvConf": "", "cgroupDriver": "cgroupfs", "cgroupRoot": f"/{self.group}", "failCgroupV1": False,
            "failSwapOn": False, "oomScoreAdj": 0, "makeIPTablesUtilChains": False, "localStorageCapacityIsolation": False,
            "evictionHard": {name: "0%" for name in ("memory.available", "nodefs.available", "nodefs.inodesFree",
                                                     "imagefs.available", "imagefs.inodesFree")},
            "imageGCHighThresholdPercent": 100, "nodeStatusUpdateFrequency": self.report,
            "featureGates": {gate.split("=")[0]: True for gate in filter(None, self.gates.split(","))}}))
        runc = shutil.which("runc", path=self.env["PATH"])
        self.write("containerd.toml", f"""version = 2
root = "{self.folder}/containerd"
state = "/run/containerd"
[grpc]
  address = "/run/containerd/containerd.sock"
[plugins."io.containerd.internal.v1.opt"]
  path = "{self.folder}/containerd/opt"
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "{IMAGE}"
  enable_cdi = true
  cdi_spec_dirs = ["{self.folder}/cdi", "/run/cdi"]
  disable_apparmor = true
  restrict_oom_score_adj = true
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "{self.folder}/cni"
    conf_dir = "{self.folder}/cni"
  [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
    runtime_type = "io.containerd.runc.v2"
    [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc.options]
      BinaryName = "{runc}"
""")
        images.write(self.folder / "image.tar", IMAGE, {})

    def make_groups(self) -> None:
        for hierarchy in hierarchies():
            group = hierarchy / self.group
            group.mkdir(exist_ok=True)  # some hierarchies have two names
            if hierarchy == GROUPS:  # the kubelet wants these in its group; systemd takes back what no group uses
                for name in {"cpu", "cpuset", "memory", "hugetlb", "pids"} & set((GROUPS / "cgroup.controllers").read_text().split()):
                    for folder in (GROUPS, group):
                        (folder / "cgroup.subtree_control").write_text(f"+{name}")
            for name in ("cpuset.cpus", "cpuset.mems"):  # empty ones take no process in version 1
                if (hierarchy / name).exists():
                    (group / name).write_text((hierarchy / name).read_text())

    def remove_groups(self) -> None:
        for hierarchy in hierarchies():
            for folder, _, _ in os.walk(hierarchy / self.group, topdown=False):
                until(lambda: not pathlib.Path(folder, "cgroup.procs").read_text(), f"{folder} is empty", PATIENCE)
                os.rmdir(folder)

    # ---- waiting

    def said(self) -> str:
        """The last lines of each program."""
        return "".join(f"{log.name}: {line}\n" for log in sorted((self.folder / "log").iterdir())
                       for line in log.read_text(errors="replace").splitlines()[-4:])

    def wait(self, true: "typing.Callable[[], object]", what: str, patience: float = 60, every: float = 0.2) -> None:
        """
        Until true() is true; one that raises Failed is asked again. A slow machine has more time:
        `patience` are seconds of spare_time().
        """
        end = spare_time() + patience
        while True:
            asked, fault = time.monotonic(), ""
            try:
                if true():
                    return self.tell(what)
            except Failed as failed:
                fault = f"{failed}\n"
            ended = [name for name, (_, process) in self.programs.items() if process.poll() is not None]
            if ended or spare_time() > end:
                raise Failed(f"{what}: " + (f"{ended[0]} ended" if ended else f"not within {patience:g} s") + f"\n{fault}{self.said()}")
            time.sleep(max(every, time.monotonic() - asked))  # half of the time is theirs that are waited for

    # ---- programs

    def inside(self, *command: object) -> list[str]:
        return ["nsenter", f"--target={self.first}", "--mount", "--pid", *map(str, command)]

    def start(self, name: str, *command: object) -> None:
        words = self.inside(*command)
        with open(self.folder / "log" / name, "ab") as log:
            self.programs[name] = words, subprocess.Popen(words, env=self.env, stdin=subprocess.DEVNULL, stdout=log,
                                                          stderr=log, start_new_session=True)

    def restart(self, name: str) -> None:
        words, process = self.programs[name]
        children = pathlib.Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text().split()
        for pid in children:  # nsenter itself waits for the program
            os.kill(int(pid), 9)
        process.wait()
        with open(self.folder / "log" / name, "ab") as log:
            self.programs[name] = words, subprocess.Popen(words, env=self.env, stdin=subprocess.DEVNULL, stdout=log,
                                                          stderr=log, start_new_session=True)

    def load(self, image: pathlib.Path) -> None:
        run(*self.inside("ctr", "-n", "k8s.io", "images", "import", image), env=self.env, timeout=PATIENCE)

    def works(self, *command: object) -> bool:
        return run(*self.inside(*command), env=self.env, check=False, timeout=PATIENCE).returncode == 0

    def __enter__(self) -> "typing.Self":
        if real_nvml.DIRECTORY and not os.path.exists("/dev/kmsg"):
            os.symlink("null", "/dev/kmsg")  # in the private /dev of tests/nvidia/host; the kubelet opens it
        self.write_files()
        self.make_groups()
        self.holder = subprocess.Popen(["unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-c",
                                        INSIDE, "sh", self.folder], stdin=subprocess.DEVNULL, start_new_session=True)
        try:
            self.begin()
        except BaseException:
            self.__exit__(None, None, None)
            raise
        return self

    def begin(self) -> None:
        folder, kubeconfig = self.folder, f"--kubeconfig={self.folder}/kubeconfig"
        until(lambda: (folder / "ready").exists() or self.holder.poll() is not None, "the mounts are there")
        pid = self.holder.pid
        self.first = pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()[0]
        etcd, peer = (f"http://127.0.0.1:{port}" for port in (self.etcd, self.peer))
        self.start("etcd", "etcd", f"--data-dir={folder}/etcd", "--unsafe-no-fsync", f"--listen-client-urls={etcd}",
                   f"--advertise-client-urls={etcd}", f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}",
                   f"--initial-cluster=default={peer}")
        self.start("containerd", "containerd", "--config", folder / "containerd.toml")
        self.start("apiserver", "kube-apiserver", f"--etcd-servers={etcd}", "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
                   f"--secure-port={self.api}", f"--cert-dir={folder}/pki", f"--token-auth-file={folder}/tokens",
                   "--authorization-mode=RBAC", "--disable-admission-plugins=TaintNodesByCondition", "--allow-privileged",
                   "--service-account-issuer=https://it", f"--service-account-key-file={folder}/accounts.key",
                   f"--service-account-signing-key-file={folder}/accounts.key", "--service-cluster-ip-range=10.0.0.0/24",
                   "--endpoint-reconciler-type=none", f"--feature-gates={self.gates}",
                   "--runtime-config=" + ("resource.k8s.io/v1alpha3=true" if self.gates else ""))
        self.wait(lambda: self.works("ctr", "version"), "containerd answers")
        self.load(folder / "image.tar")
        self.wait(lambda: self.works("kubectl", "get", "--raw", "/readyz"), "the API server answers", 120)
        self.start("scheduler", "kube-scheduler", kubeconfig, "--leader-elect=false", "--secure-port=0",
                   f"--feature-gates={self.gates}")
        self.start("controllers", "kube-controller-manager", kubeconfig, "--leader-elect=false", "--secure-port=0",
                   f"--service-account-private-key-file={folder}/accounts.key", f"--root-ca-file={folder}/pki/apiserver.crt",
                   f"--controllers={self.controllers}", f"--feature-gates={self.gates}")
        self.start("kubelet", "kubelet", f"--config={folder}/kubelet.yaml", kubeconfig, f"--hostname-override={NODE}",
                   f"--cert-dir={folder}/pki", f"--root-dir={self.kubelet_root}")
        self.wait(lambda: self.works("kubectl", "get", "node", NODE), "the node is there")
        self.wait(lambda: self.works("kubectl", "get", "serviceaccount", "default"), "pods may be created")

    def __exit__(self, *_: "type[BaseException] | BaseException | types.TracebackType | None") -> None:
        self.holder.kill()  # the kernel ends all the others
        self.holder.wait()
        for _words, process in self.programs.values():
            process.wait()
        self.remove_groups()

    # ---- what a user does

    def kubectl(self, *words: object, **more: object) -> str:
        return run("kubectl", *words, env=self.env, timeout=PATIENCE, **more).stdout

    def get(self, kind: str, name: str) -> dict:
        return json.loads(self.kubectl("get", kind, name, "-o", "json"))["status"]

    def offers(self, resource: str) -> int:
        return int(self.get("node", NODE).get("allocatable", {}).get(resource, 0))

    def create(self, name: str, resource: str, command: str = "exec sleep 3600") -> None:
        limits = {"limits": {resource: 1}}
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": {
            "terminationGracePeriodSeconds": 0, "hostNetwork": True, "automountServiceAccountToken": False,
            "containers": [{"name": "main", "image": IMAGE, "command": ["sh", "-c", command], "resources": limits}]}}
        path = self.write(f"{name}.json", json.dumps(pod))
        self.kubectl("create", "-f", path)

    def runs(self, pod: str) -> bool:
        return any(one["ready"] for one in self.get("pod", pod).get("containerStatuses", []))

    def delete(self, *pods: str) -> None:
        self.kubectl("delete", "pod", *pods, "--now")
