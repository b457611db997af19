"""Separate servers as their packages leave them, with a real sshd. The first will also be the login node.

Unlike in cluster.py, each has its own /etc/slurm and MUNGE key. They share only the users and their home directories.
"""

import shutil

import pytest

import harness
from cluster import PREFIX, Cluster
from node import HERE, ROOT

AS_INSTALLED = """
umount /etc/slurm
rm "$1/bin/ssh"
install "$0/lab-systemctl" "$1/bin/systemctl"
head -c 128 /dev/urandom | install -o munge -g munge -m 400 /dev/stdin /etc/munge/munge.key
systemctl restart munge
install -d -m 700 /run/sshd /run/root /run/root/.ssh
install -m 600 "$0/id" /run/root/.ssh/id_ed25519
install -m 600 "$0/id.pub" /run/root/.ssh/authorized_keys
echo 'StrictHostKeyChecking accept-new\nLogLevel ERROR' >/run/root/.ssh/config
/usr/sbin/sshd -f "$0/sshd_config" -E /run/slurm/sshd.log
"""


class Lab(Cluster):
    def __init__(self, models):
        if not shutil.which("sshd", path=f"{ROOT}/usr/sbin"):
            pytest.skip("sshd is not here")
        super().__init__(models)
        self.login, self.machines = self.nodes[0], list(self.nodes)

    def write_shared_files(self):
        super().write_shared_files()
        passwd = self.folder / "passwd"
        passwd.write_text(passwd.read_text().replace(":/root:", ":/run/root:"))
        shutil.copy(HERE / "lab-systemctl", self.folder)
        for name in ("id", "host_key"):
            harness.run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self.folder / name)

    def boot(self):
        super().boot()
        variables = " ".join(f'"{name}={value}"' for name, value in self.env.items())
        (self.folder / "sshd_config").write_text(
            f"HostKey {self.folder}/host_key\nPidFile none\nLogLevel ERROR\nPasswordAuthentication no\nSetEnv {variables}\n"
        )
        for node in self.nodes:
            node.run("sh", "-ec", AS_INSTALLED, self.folder, PREFIX)
            node.divvy.run("pool", "all", "queue")
        self.wait_for_database()
        return self
