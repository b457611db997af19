"""surface.py - what others hold on to: the surface of a build, as plain data.

`read()` asks the programs that DIVVY_BUILD names, and gives one object that JSON
can hold:

  options   what `--help` of each command lists, with its letter and whether it
            takes a value
  answers   each key that `--json` prints, with its type and, where it is one of a
            few, its words, after one small story on two simulated cards
  columns   of `--csv`
  statuses  exit statuses in that story
  slurm     #SBATCH and srun options that are understood

Two of these can be compared: `lost(released, today)` has a sentence for each
thing that a program or person who relies on the first would miss in the second.
More than before is no loss. `lost_api` does the same with two openapi.yaml, and
`refused_files` tells which files of the release are not taken any more.
"""
import json
import os
import re

import yaml

import harness

# ---- options ------------------------------------------------------------------

OPTION = re.compile(r"^(?:  -(\S), | {4,6})--([a-z0-9][a-z0-9-]*)(\[?=\S+)?(?=\s|$|, --)", re.M)


def options_of(text):
    found = {}
    for letter, name, value in OPTION.findall(text):
        found[f"--{name}"] = {"letter": letter or None,
                              "value": "maybe" if value.startswith("[") else "yes" if value else "no"}
    return found


def mig_parted_options(text):
    """There each word has options of its own, and what follows is no place for a value."""
    found, word = {}, None
    for line in text.splitlines():
        if re.match(r"  [a-z]", line):
            word = line.split()[0]
            found[f"divvy mig-parted {word}"] = {}
        elif word and (option := re.match(r"    -(\w), --([a-z-]+)", line)):
            found[f"divvy mig-parted {word}"][f"--{option[2]}"] = {"letter": option[1], "value": None}
    return found


# Released names that the help no longer lists. read_options tries them.
HIDDEN_OPTIONS = {"--gpu-type": "--card", "--gpu-model": "--board"}
HIDDEN_VERBS = ["divvy complete", "divvy-sim boards"]


def read_options():
    def said(*words):
        return harness.run(harness.PROGRAMS / words[0], *words[1:]).stdout

    def full_help(*words):
        text = said(*words, "--help")
        return said(*words, "--help-all") if "--help-all" in text else text

    found = {name: options_of(said(name, "--help")) for name in ("divvyd", "divvy-probe")}
    for program, more in ("divvy", ["help", "--all"]), ("divvy-sim", ["--help"]):
        for verb in re.findall(r"^  ([a-z-]+) +\S", said(program, *more), re.M):
            if verb not in ("divvy", "divvy-sim", "eval"):
                found[f"{program} {verb}"] = options_of(full_help(program, verb))
    for command in HIDDEN_VERBS:
        found[command] = options_of(full_help(*command.split()))
    for command, options in found.items():
        for name in options.keys() & HIDDEN_OPTIONS.keys():
            said(*command.split(), f"{HIDDEN_OPTIONS[name]}=a100", "--help")
            options[HIDDEN_OPTIONS[name]] = options[name]
    found.update(mig_parted_options(said("divvy", "mig-parted", "--help")))
    return found


# ---- the API's document ----------------------------------------------------------

class Document:
    """openapi.yaml as one flat table: where -> type, words, null and need."""

    def __init__(self, text):
        self.all = yaml.safe_load(text)

    def resolve(self, node):
        while "$ref" in node:
            path, node = node["$ref"].removeprefix("#/").split("/"), self.all
            for key in path:
                node = node[key]
        return node

    def walk(self, schema, where, needed, found, above=()):
        name = schema.get("$ref")
        if name in above:
            return  # a tree: its nodes are all alike
        above = (*above, name) if name else above
        schema = self.resolve(schema)
        line = found.setdefault(where, {})
        for part in schema.get("allOf", ()):
            self.walk(part, where, needed, found, above)
        line["needed"] = needed
        line["null"] = line.get("null", False) or schema.get("nullable", False)
        if "type" in schema:
            line["type"] = schema["type"]
        if "enum" in schema:
            line["words"] = [word for word in schema["enum"] if word is not None]
        for key, value in schema.get("properties", {}).items():
            self.walk(value, f"{where}.{key}", key in schema.get("required", ()), found, above)
        if "items" in schema:
            self.walk(schema["items"], f"{where}[]", True, found, above)
        if isinstance(schema.get("additionalProperties"), dict):
            self.walk(schema["additionalProperties"], f"{where}.*", False, found, above)

    def table(self):
        found = {"asked": {}, "answered": {}}
        for path, methods in self.all["paths"].items():
            for method, route in methods.items():
                here = f"{method.upper()} {re.sub(r'{[a-z_]+}', '{}', path)}"
                found["asked"][here] = {"needed": False, "null": False}
                for parameter in map(self.resolve, route.get("parameters", ())):
                    self.walk(parameter["schema"], f"{here} ?{parameter['name']}",
                              parameter.get("required", False), found["asked"])
                body = self.resolve(route.get("requestBody", {}))
                for schema in self.schemas(body):
                    self.walk(schema, f"{here} body", True, found["asked"])
                for status, answer in route["responses"].items():
                    for schema in self.schemas(self.resolve(answer)):
                        self.walk(schema, f"{here} {status}", True, found["answered"])
        return found

    @staticmethod
    def schemas(holder):
        return [kind["schema"] for name, kind in holder.get("content", {}).items()
                if name == "application/json"]


# ---- what commands print -----------------------------------------------------------

TYPES = {dict: "object", list: "array", str: "string", bool: "boolean", int: "integer",
         float: "number", type(None): "null"}
# Keys whose strings are words of a fixed list, and not text for people.
WORDS = {"by", "do", "fate", "health", "inside", "kind", "mode",
         "outcome", "phase", "pool", "state", "verdict", "what"}


def shape(value, where, found):
    line = found.setdefault(where, {"types": []})
    if TYPES[type(value)] not in line["types"]:
        line["types"] = sorted([*line["types"], TYPES[type(value)]])
    if isinstance(value, str) and where.rsplit(".", 1)[-1] in WORDS:
        line["words"] = sorted({*line.get("words", ()), value})
    inside = value.items() if isinstance(value, dict) else ()
    for key, item in inside:
        shape(item, f"{where}.{key}", found)
    for item in value if isinstance(value, list) else ():
        shape(item, f"{where}[]", found)


class Story:
    """Two cards, some jobs, a layout; each command is noted with what it said and how it ended."""

    def __init__(self, box):
        self.box, self.divvy = box, box.divvy
        self.shapes, self.columns, self.statuses = {}, {}, {}

    def tell(self, name, *words, program=None, **more):
        """Runs `divvy WORDS... --json` and keeps the shape of it under `name`."""
        done = self.end(name, *words, "--json", program=program, **more)
        shape(json.loads(done.stdout), name, self.shapes)

    def end(self, name, *words, program=None, **more):
        """Runs `divvy WORDS...` and keeps its exit status under `name`."""
        if program:
            done = harness.run(harness.PROGRAMS / program, *words, env=self.box.machine.env,
                               check=False)
        else:
            done = self.divvy.run(*words, check=False, **more)
        self.statuses[name] = done.returncode
        return done

    def table(self, name, *words):
        self.columns[name] = self.divvy.run(*words, "--csv").stdout.splitlines()[0].split(",")

    def file(self, name, text):
        path = self.box.folder / name
        path.write_text(text)
        return path

    def play(self):
        self.box.machine.up("a100-80gb:2")
        self.end("submit: no divvyd", "submit", "--", "true")
        self.divvy.configure("mode_hold: 0s\ncards:\n  default: {pool: queue, mode: auto}\n")
        self.divvy.start()
        harness.until(lambda: self.divvy.json("status")["cards_queue"] == 2, "both cards are seen")
        self.jobs()
        self.cards()
        self.ends()

    def jobs(self):
        quiet = "--output", "/dev/null"
        runs = self.divvy.submit("--slice", "1g.10gb", "--time", "1h", *quiet, "--", "sleep", "600")
        self.divvy.wait_state(runs, "running")
        self.tell("submit", "submit", "--gpus", "2", "--time", "1h", *quiet, "--", "sleep", "600")
        waits, done = runs + 1, runs + 2
        self.divvy.submit("--tasks", "1", *quiet, "--", "true")
        self.tell("wait", "wait", done)
        array = self.divvy.submit("--array", "0-9%2", "--hold", *quiet, "--", "true")
        harness.until(lambda: self.divvy.show(waits)["expected_start_wall_us"], "it has a start")
        self.tell("queue", "queue", "--all")
        self.tell("queue --by user", "queue", "--by", "user")
        self.tell("show", "show", waits)
        self.tell("why", "why", waits)
        self.tell("hold", "hold", waits)
        self.tell("release", "release", waits)
        self.tell("cancel", "cancel", waits)
        self.tell("requeue", "requeue", runs)
        self.divvy.wait_state(runs, "running")
        for verb in "usage", "history", "shares", "status", "version", "gpus":
            self.tell(verb, verb)
        self.table("usage", "usage")
        self.table("history", "history")
        trace = self.file("trace.csv", self.divvy.run("history", "--csv").stdout)
        self.tell("replay", "replay", trace, "--node", "a100-80gb:2")
        self.divvy.run("cancel", runs, array)
        self.divvy.wait(runs)

    def cards(self):
        file = self.file("two.yaml", "cards: [{card: gpu1, slices: [1g.10gb, 2g.20gb]}]\n")
        more = self.file("more.yaml", "cards: [{card: gpu1, slices: {1g.10gb: 2, 2g.20gb: 1}}]\n")
        self.tell("profiles", "profiles", "gpu0")
        self.tell("layout check", "layout", "check", file, "--board", "a100-80gb:2")
        self.tell("layout plan", "layout", "plan", file)
        self.tell("layout apply", "layout", "apply", file, "--yes")
        self.tell("layout apply again", "layout", "apply", file, "--yes")
        self.tell("layout plan of more", "layout", "plan", more)
        for word in "status", "export", "save", "restore":
            self.tell(f"layout {word}", "layout", word)
        self.tell("maintenance", "maintenance", "status")
        self.tell("setup", "setup", "--dry-run")
        self.tell("cdi", "cdi")
        self.tell("divvy-sim status", "status", program="divvy-sim")
        self.tell("divvy-probe", program="divvy-probe")

    def ends(self):
        """Each status of divvy(1) and layout(5) that one command can have here."""
        quiet = "--output", "/dev/null", "--"
        self.end("show: no such job", "show", "4711")
        self.end("submit: a card that is not there", "submit", "--gpus", "9", *quiet, "true")
        self.end("submit: no such option", "submit", "--no-such-option")
        self.end("queue: a word too many", "queue", "--by", "weather")
        self.end("run: its own", "run", *quiet[2:], "sh", "-c", "exit 7")
        self.end("run: killed by 9", "run", *quiet[2:], "sh", "-c", "kill -9 $$")
        self.end("run: not found", "run", *quiet[2:], "/no/such/program")
        self.end("run: no program", "run", *quiet[2:], "/etc/passwd")
        self.end("run: refused", "run", "--gpus", "9", *quiet[2:], "true")
        self.end("submit --wait", "submit", "--wait", *quiet, "sh", "-c", "exit 8")
        self.end("run: time limit", "run", "--time", "1s", *quiet[2:], "sleep", "60")
        job = self.divvy.submit(*quiet, "sleep", "60")
        self.end("wait --timeout", "wait", "--timeout", "1s", job)
        self.divvy.run("cancel", job)
        self.end("wait: cancelled", "wait", job)
        board = "--board", "a100-80gb"
        self.end("layout: no such file", "layout", "check", "/no/such/file", *board)
        for name, slices in ("invalid", "[9g.90gb]"), ("impossible", "{1g.10gb: 9}"):
            file = self.file(f"{name}.yaml", f"cards: [{{card: gpu0, slices: {slices}}}]\n")
            self.end(f"layout: {name}", "layout", "check", file, *board)
        if os.getuid() == 0:
            self.end("pool: another user", "pool", "gpu0", "off", user=41001)


# ---- Slurm's words ---------------------------------------------------------------

SBATCH = {
    "job-name": "a", "output": "/dev/null", "time": "1:00:00", "account": "a", "array": "0-3",
    "dependency": "singleton", "begin": "now", "deadline": "now+2hours", "qos": "normal",
    "chdir": "/tmp", "export": "ALL", "cpus-per-task": "1", "mem": "100M", "gpus": "1",
    "gpus-per-node": "1", "gres": "gpu:1", "signal": "USR1@60", "hold": None, "requeue": None,
    "no-requeue": None, "nodes": "1", "ntasks": "1", "ntasks-per-node": "1", "error": "/dev/null",
    "open-mode": "append", "kill-on-invalid-dep": "no",
}
SRUN = {
    "ntasks": "1", "ntasks-per-node": "1", "nodes": "1", "output": "a", "error": "a", "input": "a",
    "chdir": "/tmp", "overlap": None, "kill-on-bad-exit": None, "version": None, "unbuffered": None,
    "exclusive": None, "exact": None, "quiet": None, "verbose": None, "job-name": "a",
    "gres": "gpu:1", "gpus": "1", "gpus-per-task": "1", "gpu-bind": "none", "cpus-per-task": "1",
    "cpu-bind": "none", "mem": "1G", "mem-per-cpu": "1G", "mpi": "none", "label": None,
    "distribution": "block", "export": "ALL", "time": "1", "account": "a", "partition": "a",
    "wait": "0",
}


def word(name, value):
    return f"--{name}" if value is None else f"--{name}={value}"


def read_slurm(folder):
    """Which of the words above are understood; divvyd and a job are not needed to tell."""
    found = {"sbatch": {}, "srun": {}}
    script, env = folder / "job.sh", {**os.environ, "DIVVY_ROOT": str(folder / "none")}
    for name, value in SBATCH.items():
        script.write_text(f"#!/bin/sh\n#SBATCH {word(name, value)}\ntrue\n")
        done = harness.run(harness.PROGRAMS / "divvy", "submit", script, env=env, check=False)
        found["sbatch"][name] = done.returncode == 3 and "left out" not in done.stderr
    for name, value in SRUN.items():
        done = harness.run(harness.PROGRAMS / "srun/srun", word(name, value), "true", env=env,
                           check=False)
        asks = "this is no job", "divvyd does not answer"  # outside of a job the first release refused
        found["srun"][name] = done.returncode == 0 or any(words in done.stderr for words in asks)
    return found


# ---- all of it, and what is missing -------------------------------------------------

def read():
    with harness.Box() as box:
        story = Story(box)
        story.play()
        return {"options": read_options(), "answers": story.shapes, "columns": story.columns,
                "statuses": story.statuses, "slurm": read_slurm(box.folder)}


def dump(found):
    """JSON with a line for each entry."""
    parts = []
    for part, entries in found.items():
        lines = ",\n".join(f"  {json.dumps(name)}: {json.dumps(entry)}"
                           for name, entry in entries.items())
        parts.append(f" {json.dumps(part)}: {{\n{lines}\n }}")
    return "{\n" + ",\n".join(parts) + "\n}\n"


def refused_files(here, folder):
    """What is said of each file of divvy.yaml and layout.yaml that is not taken."""
    commands = {
        "divvy.yaml": ("divvyd", "--root", folder, "--check", "--config"),
        "layout.yaml": ("divvy", "layout", "check", "--board", "a100-80gb:2", "--label", "half"),
    }
    service = folder / "etc/pam.d/divvy"  # the package has it, and pam: on needs it
    service.parent.mkdir(parents=True)
    service.touch()
    for name, (program, *words) in commands.items():
        for text in (here / name).read_text().split("\n---\n"):
            file = folder / name
            file.write_text(text)
            if "mig-configs" not in text:
                words = [word for word in words if word not in ("--label", "half")]
            done = harness.run(harness.PROGRAMS / program, *words, file, check=False)
            if done.returncode != 0:
                yield f"{done.stderr}\n{text}"


def lost_options(released, today):
    for command, options in released.items():
        if command not in today:
            yield f"{command} is gone"
            continue
        for name, option in options.items():
            now = today[command].get(name)
            if not now:
                yield f"{command} {name} is gone"
            elif now["value"] != option["value"]:
                yield f"{command} {name} takes a value: {now['value']}, was {option['value']}"
            elif option["letter"] and now["letter"] != option["letter"]:
                yield f"{command} -{option['letter']} is not {name}"


def lost_line(where, released, today):
    """What any reader or writer of one key would miss."""
    if released.get("type") != today.get("type"):
        yield f"{where} is of type {today.get('type')}, was {released.get('type')}"
    gone = [word for word in released.get("words", ()) if word not in today.get("words", [word])]
    if gone:
        yield f"{where} lacks {', '.join(map(str, gone))}"


def lost_api(released, today):
    """The same for two openapi.yaml, as text."""
    released, today = Document(released).table(), Document(today).table()
    for side, lines in released.items():
        for where, line in lines.items():
            now = today[side].get(where)
            if not now:
                yield f"{where} is gone"
                continue
            yield from lost_line(where, line, now)
            if side == "answered" and line["needed"] and not now["needed"]:
                yield f"{where} may be missing"
            if side == "answered" and now["null"] and not line["null"]:
                yield f"{where} may be null"
            if side == "asked" and now["needed"] and not line["needed"]:
                yield f"{where} must be given"
            if side == "asked" and line["null"] and not now["null"]:
                yield f"{where} may not be null"
    for where, line in today["asked"].items():
        above = where.removesuffix("[]") if where.endswith("[]") else where.rpartition(".")[0]
        if line["needed"] and where not in released["asked"] and above in released["asked"]:
            yield f"{where} must be given, and nobody knew it"


def lost_reader(closed, released, today):
    """What a client of the release would refuse to read; `closed` is of reader.py."""
    released, today = Document(released).table()["answered"], Document(today).table()["answered"]
    for place in closed["keys"]:
        for where in today:
            if where.rpartition(".")[0] == place and where not in released:
                yield f"{where} is new, and the clients of before refuse the whole answer for it"
    for place in closed["words"]:
        more = set(today[place].get("words", ())) - set(released[place].get("words", ()))
        if more:
            yield f"{place} can be {', '.join(sorted(more))}, which the clients of before refuse"


def lost_answers(released, today):
    for where, line in released.items():
        now = today.get(where)
        if not now:
            yield f"{where} is gone"
            continue
        known = {*line["types"], "null", *(["integer"] if "number" in line["types"] else [])}
        if line["types"] != ["null"] and not known.issuperset(now["types"]):
            yield f"{where} is {' or '.join(now['types'])}, was {' or '.join(line['types'])}"
        gone = set(line.get("words", ())) - set(now.get("words", ()))
        if gone:
            yield f"{where} lacks {', '.join(sorted(gone))}"


def lost_statuses(released, today):
    for name, status in released.items():
        if today.get(name) != status:
            yield f"'{name}' ends with {today.get(name)}, did with {status}"


def lost(released, today):
    """A sentence for each thing of `released` that `today` has not, or has otherwise."""
    yield from lost_options(released["options"], today["options"])
    yield from lost_answers(released["answers"], today["answers"])
    for name, columns in released["columns"].items():
        if today["columns"][name][:len(columns)] != columns:
            yield f"{name} --csv does not begin with the columns that it had"
    yield from lost_statuses(released["statuses"], today["statuses"])
    for program, words in released["slurm"].items():
        for name, known in words.items():
            if known and not today["slurm"][program].get(name):
                yield f"{program} --{name} is not understood"
