"""Private instances that play separate servers, and a mock ssh that leads only to them."""
import contextlib
import shlex
import subprocess

import harness

SSH = """#!/bin/sh
# ssh [OPTION]... -- HOST COMMAND. The file HOST beside this one is that server's login.
folder=${0%/*}
printf '%s\\n' "$*" >>"$folder/calls"
while [ "$1" != -- ]; do shift; done
[ -e "$folder/$2" ] || { echo "ssh: connect to host $2 port 22: No route to host" >&2; exit 255; }
cd / && exec env -i /bin/sh "$folder/$2" "$3"
"""


class Servers(contextlib.ExitStack):
    """Commands run in the folder of `box`, where the list of all servers is saved."""

    def __init__(self, box: harness.Box):
        super().__init__()
        self.box, self.folder, self.by_name = box, box.folder / "ssh", {}
        self.folder.mkdir()
        self.install("ssh", SSH)
        self.saved = box.folder / "config/divvy/hosts"
        self.saved.parent.mkdir(parents=True)
        self.env = {"PATH": f"{self.folder}:{box.divvy.env['PATH']}", "XDG_CONFIG_HOME": str(box.folder / "config")}

    def __getitem__(self, name: str) -> harness.Divvy:
        return self.by_name[name]

    def install(self, name, text):
        path = self.folder / name
        path.parent.mkdir(exist_ok=True)
        harness.write_program(path, text)
        return path

    def add(self, name, gpus="rtx4090", settings=""):
        box = self.enter_context(harness.Box())
        box.machine.up(gpus)
        if settings:
            box.divvy.configure(settings)
        box.divvy.start().run("pool", "all", "queue")
        self.by_name[name] = box.divvy
        self.login(name)
        self.saved.write_text("\n".join(self.by_name))

    def login(self, name, script='exec sh -c "$1"'):
        """Sets what happens after a login. $1 is the command."""
        variables = shlex.join(f"{key}={value}" for key, value in self[name].env.items())
        self.install(name, f"export {variables}\nPATH={shlex.quote(str(harness.PROGRAMS))}:$PATH\n{script}\n")

    def run(self, *words, env=None, **more):
        return self.box.divvy.run(*words, env={**self.env, **(env or {})}, **more)

    def start(self, *words):
        process = subprocess.Popen([self.box.divvy.client, *words], env={**self.box.divvy.env, **self.env}, text=True,
                                   cwd=self.box.folder, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.enter_context(process)
        self.callback(process.kill)
        return process

    def submit(self, *words, hosts="all", **more):
        return self.run("--host", hosts, "submit", *words, **more).stdout.strip()

    def occupy(self, name, *options):
        self[name].wait_state(self[name].submit("--gpus", "1", *options, "--", "sleep", "600"), "running")

    def with_jobs(self):
        """The servers that have ever had a job."""
        return [name for name, divvy in self.by_name.items() if divvy.known_state(1)]
