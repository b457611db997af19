"""stand_in.py - a service manager for tests: programs that have every simulated card open.

    services = Services(box, "dcgm")         # runs; the driver refuses to change a card
    box.divvy.configure(f"maintenance: {{command: {services.command}}}\\nmode_services: [dcgm]\\n")
    ...
    assert services.told() == ["stop dcgm", "start dcgm"] and services.run("dcgm")
    services.end()

What it is asked with is-active is not in told().
"""
import os
import pathlib
import shlex
import shutil
import signal
import subprocess
import sys


class Services:
    def __init__(self, box, *running):
        self.folder = box.folder / "services"
        self.folder.mkdir()
        self.command = self.folder / "command"
        self.command.write_text(f"#!/bin/sh\nexec {shlex.join([sys.executable, __file__])} {self.folder} "
                                f"{box.machine.folder} \"$@\"\n")
        self.command.chmod(0o755)
        self.env = box.machine.env
        for name in running:
            self.call("start", name)
        (self.folder / "told").unlink(missing_ok=True)

    def call(self, verb, name):
        return subprocess.run([self.command, verb, name], env=self.env, check=False).returncode

    def told(self):
        path = self.folder / "told"
        return path.read_text().splitlines() if path.exists() else []

    def run(self, name):
        return self.call("is-active", name) == 0

    def refuse(self, *what):
        """These calls fail from now on, as in "stop dcgm"."""
        (self.folder / "refused").write_text("\n".join(what))

    def end(self):
        for path in self.folder.glob("*.pid"):
            os.kill(int(path.read_text()), signal.SIGKILL)
            path.unlink()


def main(folder, machine, verb, name):
    folder, machine = pathlib.Path(folder), pathlib.Path(machine)
    pid = folder / f"{name}.pid"
    refused = folder / "refused"
    if verb == "is-active":
        return 0 if pid.exists() else 3
    with open(folder / "told", "a") as told:
        told.write(f"{verb} {name}\n")
    if refused.exists() and f"{verb} {name}" in refused.read_text().split("\n"):
        print(f"{name} does not {verb}")
        return 1
    if verb == "stop" and pid.exists():
        os.kill(int(pid.read_text()), signal.SIGKILL)
        pid.unlink()
    elif verb == "start" and not pid.exists():
        nodes = [os.open(node, os.O_PATH) for node in sorted((machine / "root/dev").glob("nvidia[0-9]"))]
        path = folder / name
        if not path.exists():
            shutil.copy("/bin/sleep", path)
        program = subprocess.Popen([path, "120"], pass_fds=nodes, env={}, start_new_session=True,
                                   stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                                   stderr=subprocess.DEVNULL)
        pid.write_text(str(program.pid))
    fault = "in-use" if list(folder.glob("*.pid")) else "none"
    for node in range(len(list((machine / "root/dev").glob("nvidia[0-9]")))):
        subprocess.run(["divvy-sim", "fault", f"gpu{node}", fault], check=True)
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
