"""A Docker that can be stopped and restarted, for hosts without one. It needs root.

with DockerStandIn(box) as docker:
    box.divvy.configure(docker.settings)
    box.divvy.start(env=docker.env)
    job = box.divvy.submit(*IN_DOCKER, "--", "true", user=..., cwd=docker.make_home(uid))
    docker.restart()
"""

import os
import pathlib
import shutil
import socket
import subprocess
import tempfile

import harness

IN_DOCKER = ("--container", "image", "--container-runtime", "docker")
# Root is then subject to permissions, as on NFS with root_squash.
SQUASHED = ("setpriv", "--bounding-set", "-dac_override,-dac_read_search")


class DockerStandIn:
    def __init__(self, box, *options):
        """`options` are those of its daemon."""
        self.options, self.folder = options, box.folder / "docker"
        self.socket = self.folder / "docker.sock"
        self.settings = f"docker: on\ndocker_socket: {self.socket}\n"
        self.env = {"PATH": f"{self.folder}:{box.divvy.env['PATH']}"}
        self.image_env = box.divvy.env
        self.listener = self.daemon = None

    def __enter__(self):
        self.folder.mkdir()
        self.folder.chmod(0o755)
        for name in ("docker", "dockerd"):
            (self.folder / name).symlink_to(harness.SOURCE / "tests/lib/docker_programs.py")
        # Only root can write it, as /home. Docker jobs can mount no other home.
        self.homes = pathlib.Path(tempfile.mkdtemp(prefix="dvh-", dir="/srv"))
        self.homes.chmod(0o755)
        self.start()
        return self

    def __exit__(self, *_):
        if self.daemon:
            self.daemon.kill()
            self.daemon.wait()
        if self.listener:
            self.listener.close()
        shutil.rmtree(self.homes)

    def make_home(self, uid):
        home = self.homes / str(uid)
        home.mkdir(mode=0o700)
        os.chown(home, uid, -1)
        return home

    def start(self):
        """The socket outlives a restart, as that of systemd does."""
        if not self.listener:
            self.listener = socket.socket(socket.AF_UNIX)
            self.listener.bind(str(self.socket))
            self.listener.listen()
            self.socket.chmod(0o666)
        fd = self.listener.fileno()
        command = [*SQUASHED, self.folder / "dockerd", str(fd), *self.options]
        self.daemon = subprocess.Popen(command, pass_fds=[fd], env=self.image_env, cwd="/")

    def _stop_daemon(self):
        self.daemon.terminate()
        harness.until(lambda: self.daemon.poll() is not None, "Docker has stopped")

    def stop(self):
        self.socket.unlink()
        self.listener.close()
        self.listener = None
        self._stop_daemon()

    def restart(self):
        self._stop_daemon()
        self.start()
