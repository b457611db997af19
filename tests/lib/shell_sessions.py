"""Reads and runs the sessions in tests/e2e/hints/*.session, which follow Divvy's advice as a user would.

    == a held job is released          begins a session, with a new server; may end with [slow] or [root]
    gpus rtx4090:2                     arguments of divvy-sim up (default: a100-80gb:2)
    config default_time: 1d            a line of divvy.yaml; without "cards:", all GPUs are in pool queue
    $ divvy submit --hold -- true      a bash command that must exit with 0, or with 10 (findings)
    $ divvy why 1
    > divvy release 1                  the same, and the output of the last other step must suggest it
    ? divvy queue | grep running       is repeated until it succeeds
    ! divvy hold 1                     must fail
    ~ cannot be held                   the last output must match this regular expression
    terminal y                         the next command has a terminal, on which the user types this line
    user nobody                        runs the following steps as that user (needs [root])

In a suggestion, * takes a word from the output, and {ID=1} fills in the placeholder ID. The directory
has train.py and train.sh, which open the GPU. Exported variables are kept from step to step.
A test finds the suggestions without a session, except those that are built from the user's arguments.
"""
import dataclasses
import os
import pty
import re
import subprocess
import tempfile

import harness
import services

DIRECTORY = harness.SOURCE / "tests/e2e/hints"
PLACEHOLDER = re.compile(r"\{([A-Z0-9]+)=([^}]*)\}")
SLURM_COMMANDS = ("sacct", "salloc", "sbatch", "scancel", "scontrol", "sinfo", "squeue", "srun")
SCRIPTS = {
    "train.py": '#!/usr/bin/python3 -S\nimport os\nos.execvp("divvy-probe", ["divvy-probe", "--mem", "1G"])\n',
    "train.sh": "#!/bin/sh\necho arguments: \"$@\"\n[ -z \"$DIVVY_SLICES\" ] || exec divvy-probe --mem 1G\n",
    "bin/python3": '#!/bin/sh\nexec /usr/bin/python3 -S "$@"\n',
    "bin/sudo": '#!/bin/sh\nexec "$@"\n',
    "bin/nvidia-smi": "#!/bin/sh\nexec divvy-probe\n",  # tests/peers has the real one
    "bin/vllm": f'#!/bin/sh\nexec {services.SERVER} --socket "$DIVVY_SOCKET"\n',
    "bin/in-state": '#!/bin/sh\ndivvy show "$1" --json | grep -q "^  \\"state\\": \\"$2\\""\n',
}


@dataclasses.dataclass
class Session:
    name: str
    marks: "list[str]"
    steps: "list[tuple[str, str, str]]"  # FILE:LINE, the first word, the rest

    def values(self, *kinds):
        return [rest for _, kind, rest in self.steps if kind in kinds]

    def commands(self):
        """The commands that must succeed."""
        return [PLACEHOLDER.sub(r"\2", command) for command in self.values("$", ">", "?")]


def read(pattern="*"):
    sessions = []
    for path in sorted(DIRECTORY.glob(f"{pattern}.session")):
        for number, line in enumerate(path.read_text().splitlines(), 1):
            kind, _, rest = line.partition(" ")
            if kind == "==":
                sessions.append(Session(rest.partition(" [")[0], re.findall(r"\[(\w+)\]", rest), []))
            elif kind not in ("", "#"):
                assert kind in ("gpus", "config", "terminal", "user", "$", ">", "?", "!", "~"), f"{path.name}:{number}: {line}"
                sessions[-1].steps.append((f"{path.name}:{number}", kind, rest))
    return sessions


def take_suggestion(step, output):
    """The command as the output has it, with its placeholders filled in; None if it is not suggested."""
    words = re.escape(PLACEHOLDER.sub(r"\1", step)).replace(r"\*", r"[^\s;,']+?")
    found = re.search(rf"(?<![\w-]){words}(?=$|[;,)'`]|\.\s|  | \(| [a-z]+\b[ \n;,])", output, re.M)
    command = found and found[0]
    for name, value in PLACEHOLDER.findall(step) if found else ():
        command = command.replace(name, value, 1)
    return command


class Shell:
    def __init__(self, box):
        self.home, self.state, self.user = box.folder / "home", box.folder / "variables", []
        (self.home / "bin").mkdir(parents=True)
        self.home.chmod(0o777)
        self.state.touch()
        self.state.chmod(0o666)
        for name, text in SCRIPTS.items():
            (self.home / name).write_text(text)
            (self.home / name).chmod(0o755)
        for name in SLURM_COMMANDS:
            (self.home / "bin" / name).symlink_to(harness.PROGRAMS / "cmd/slurm/slurm-commands")
        self.env = {**box.divvy.env, "HOME": str(self.home), "XDG_STATE_HOME": str(self.home),
                    "PATH": f"{self.home}/bin:{box.divvy.env['PATH']}",
                    "SERVER": str(services.SERVER), "PORT": str(services.free_port())}
        self.output, self.typed = "", None

    def become(self, user):
        self.user = [] if user == "root" else ["setpriv", f"--reuid={user}", "--regid=65534", "--clear-groups"]

    def call(self, command, source, sink):
        script = f". {self.state}; trap 'export -p >{self.state}' EXIT; {command}"
        return subprocess.run([*self.user, "bash", "-o", "pipefail", "-c", script], env=self.env, cwd=self.home,
                              stdin=source, stdout=sink, stderr=sink, timeout=2 * harness.PATIENCE).returncode

    def call_on_terminal(self, command):
        """The output must fit into the terminal's buffer."""
        keyboard, terminal = pty.openpty()
        with open(keyboard, "r+b", buffering=0) as screen:
            screen.write(f"{self.typed}\n".encode())
            status, self.typed = self.call(f"COLUMNS=500 NO_COLOR=1 {command}", terminal, terminal), None
            os.write(terminal, b"\0")
            drawn = b""
            while not drawn.endswith(b"\0"):
                drawn += screen.read(4096)
            os.close(terminal)
        return status, drawn[:-1].decode().replace("\r\n", "\n")

    def call_into_file(self, command):
        """A pipe would wait for commands in the background."""
        with tempfile.TemporaryFile("w+", errors="replace") as file:
            status = self.call(command, subprocess.DEVNULL, file)
            file.seek(0)
            return status, file.read()

    def succeeds(self, command):
        status, self.output = (self.call_into_file if self.typed is None else self.call_on_terminal)(command)
        return status in (0, 10)


def expect(true, message):
    if not true:
        raise harness.Failed(message)


def run(session, box):
    config = session.values("config")
    if not any(line.startswith("cards:") for line in config):
        config.append("cards: {default: {pool: queue, mode: auto}}")
    box.machine.up(*(session.values("gpus") or ["a100-80gb:2"])[0].split())
    box.divvy.configure("\n".join([*config, "mode_hold: 0s", ""]))
    box.divvy.start()
    shell, advice = Shell(box), ""
    for place, kind, rest in session.steps:
        step = f"{place}: {kind} {rest}"
        if kind == "user":
            shell.become(rest)
        elif kind == "terminal":
            shell.typed = rest
        elif kind == "~":
            expect(re.search(rest, shell.output, re.M), f"{step}\n{shell.output}")
        elif kind == ">":
            command = take_suggestion(rest, advice)
            expect(command, f"{step}\nis not suggested by:\n{advice}")
            expect(shell.succeeds(command), f"{place}: the suggested command fails: {command}\n{shell.output}")
        elif kind == "?":
            try:
                harness.until(lambda: shell.succeeds(rest), step, every=0.05)
            except harness.Failed as failure:
                raise harness.Failed(f"{failure}\n{shell.output}") from None
        elif kind in "$!":
            expect(shell.succeeds(rest) == (kind == "$"), f"{step}\n{shell.output}")
        advice = shell.output if kind in "$!?" else advice
