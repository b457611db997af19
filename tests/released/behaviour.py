"""behaviour.py - the values that scripts read from a build, independent of the host.

`inputs()` submits everything in inputs.yaml. `outputs()` runs one workload on three simulated
GPUs and collects exit codes, piped tables, CSV, job environments, metrics and libdivvy results.
Times, paths, process IDs and the host name are masked. `differences()` compares two results:
a mapping may gain keys, and every other value must be equal.
"""
import csv
import ctypes
import json
import os
import pathlib
import re
import shlex
import subprocess
from collections.abc import Iterator
from typing import Any

import yaml

import harness

CONFIG = """\
mode_hold: 0s
kill_wait: 1s
node: {cpus: 64, memory: "off"}
cards: {default: {pool: queue, mode: auto}}
"""
JOB_FIELDS = "argv", "request", "tasks", "limit_us", "mem_bytes", "cpu_milli"
HOST_VARIABLES = re.compile(r"PATH|HOME|SHELL|SHLVL|_|.*_PORT|.*_PID|.*NODELIST|.*NODENAME|.*_HOST|"
                            r"SLURM_CLUSTER_NAME|SLURM_JOB_(START|END)_TIME")
MASKS = ((r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d(\.\d+)?)?Z?", "<timestamp>"),
         (r"MIG-[0-9a-f-]{36}", "MIG-<uuid>"), (r"(?m)(?<=\w )(\d+[ms])+$", "<elapsed>"))
TIMED_COLUMNS = re.compile(r"SINCE|ENDED|RAN|FOR|UNTIL|IDLE|BUSY|USED|LEVEL|(?!ASKED).*-H|(?!asked).*_hours")
COUNTED_METRICS = re.compile(r"divvy_(jobs|jobs_ended_total|store_up|driver_up|card_info|leases)$")
TABLES = ("queue --all", "queue --by user", "history", "usage", "usage --by account", "shares",
          "gpus", "profiles gpu0", "health", "lease list", "pool")
CSV_TABLES = "history --csv", "usage --csv"
SLURM_COMMANDS = ("squeue -o '%i|%j|%u|%T|%l|%b|%r'", "sinfo -o '%P|%a|%D'",
                  "sacct -P -X -o JobID,JobName,User,State,ExitCode,Timelimit")
EXIT_CODES = ("wait 1", "wait 5", "cancel 1", "cancel 4711", "hold 1", "logs 4711", "why 4711",
              "change --time 2h 1", "signal USR1 1", "submit --again 4711", "lease end 4711",
              "lease gpu9", "health clear gpu9", "mode gpu0 sideways", "slice create gpu9 1g.10gb",
              "profiles --board none", "history --month 13", "replay missing.csv", "no-such-command",
              "run -- /usr/bin/python3 missing.py", "run -- bash missing.sh", "run -- ./missing",
              "submit --wait -- /usr/bin/python3 missing.py", "submit --wait -- ./missing")


class Server:
    """A private instance whose clients inherit nothing that they would pass on to jobs."""

    def __init__(self, box: harness.Box, *gpus: str, config: str = "") -> None:
        self.divvy, self.directory = box.divvy, box.folder
        box.machine.up(*gpus)
        self.divvy.configure(CONFIG + config)
        self.divvy.start()
        harness.until(lambda: self.divvy.json("status")["cards_queue"] == len(gpus), "GPUs are listed")
        self.env = {"PATH": f"{harness.PROGRAMS}:{harness.PROGRAMS}/srun:/usr/bin:/bin", "TZ": "UTC",
                    "LC_ALL": "C.UTF-8", "DIVVY_ROOT": str(self.divvy.root)}

    def run(self, line: str, check: bool = True) -> "subprocess.CompletedProcess[str]":
        return harness.run(*shlex.split(line), env=self.env, cwd=self.directory, check=check)

    def submit(self, options: str) -> int:
        return int(self.run(f"divvy submit {options}").stdout)

    def mask(self, text: str) -> str:
        text = text.replace(str(self.directory), "/box")
        for pattern, replacement in MASKS:
            text = re.sub(pattern, replacement, text)
        return text


def submitted(server: Server, options: str) -> dict[str, Any]:
    done = server.run(f"divvy submit {options}", check=False)
    if done.returncode != 0:
        return {"status": done.returncode}
    job = server.divvy.show(done.stdout.split()[0])
    return {"status": 0, **{name: job[name] for name in JOB_FIELDS}}


def inputs(box: harness.Box) -> dict[str, Any]:
    """Both GPUs are busy, so jobs that need one stay in the queue."""
    server = Server(box, "a100-80gb", "a100-40gb")
    for _ in range(2):
        server.divvy.wait_state(server.submit("--gpus 1 -- sleep 1000"), "running")
    cases = yaml.safe_load(pathlib.Path(__file__).with_name("inputs.yaml").read_text())
    found = {f"submit {line}": submitted(server, line) for line in cases["submit"]}
    for line in cases["batch"]:
        (box.folder / "batch").write_text(f"{line}\n")
        found[f"batch {line}"] = submitted(server, "--gpus 1 --batch batch")
    for line in cases["sbatch"]:
        (box.folder / "job.sh").write_text(f"#!/bin/sh\n#SBATCH {line}\ntrue\n")
        found[f"sbatch {line}"] = submitted(server, "--hold job.sh")
    return found


def environments(server: Server) -> Iterator[tuple[str, Any]]:
    (server.directory / "job.sh").write_text(
        "#!/bin/sh\n#SBATCH --gres=gpu:a100:1 -n 2 -c 1 --mem=1G -J train --array=4\nexec env\n")
    jobs = {"whole": "--gpus 2 -- env", "sbatch": "job.sh", "slice": "--slice 2g.20gb -- env",
            "share": "--gpu-mem 4G --card rtx4090 -- env", "no GPU": "-- sh -c 'env; exit 3'"}
    for name, options in jobs.items():
        job = server.divvy.wait(server.submit(f"--time 1h -o env.out {options}"))
        lines = server.mask((server.directory / "env.out").read_text()).splitlines()
        yield f"environment: {name}", {key: "<host>" if HOST_VARIABLES.fullmatch(key) else value
                                       for key, value in (line.split("=", 1) for line in lines)}
        yield f"show: {name}", {key: job[key] for key in ("name", "state", "asks", "reason", "exit_status")}


def table(rows: list[list[str]]) -> dict[str, Any]:
    """Cells by row and column number, so that only a new last column is compatible."""
    timed = {i for i, title in enumerate(rows[0]) if TIMED_COLUMNS.fullmatch(title)}
    return {"rows": len(rows),
            **{f"row {n}": {str(i): "<timed>" if n and i in timed else cell for i, cell in enumerate(row)}
               for n, row in enumerate(rows)}}


def tables(server: Server) -> Iterator[tuple[str, Any]]:
    for command in TABLES:
        lines = server.mask(server.run(f"divvy {command}").stdout).splitlines()
        yield command, table([re.split(r"\s{2,}", line.strip()) for line in lines])
    for command in CSV_TABLES:
        yield command, table(list(csv.reader(server.mask(server.run(f"divvy {command}").stdout).splitlines())))
    for command in SLURM_COMMANDS:
        yield command, server.run(command).stdout.splitlines()


def metrics_page(server: Server) -> str:
    """Empty until divvyd has polled the slice of the running job."""
    api = harness.Api(server.divvy.root / "run/divvy/divvyd.sock")
    api.request("GET", "/metrics")
    page = api.getresponse().read().decode()
    api.close()
    return page if re.search(r"^DCGM_FI_DEV_FB_USED.*hpc_job", page, re.M) else ""


def metrics(server: Server) -> Iterator[tuple[str, Any]]:
    page = harness.until(lambda: metrics_page(server), "the slice has metrics")
    for name, kind in re.findall(r"^# TYPE (\S+) (\S+)", page, re.M):
        series = re.findall(rf"^{name}(?:_bucket)?({{.*}})? (\S+)$", page, re.M)
        labels = {label: True for text, _ in series for label in re.findall(r'(\w+)="', text)}
        values = {server.mask(text): value for text, value in series if COUNTED_METRICS.match(name)}
        yield f"metric {name}", {"type": kind, "labels": labels, "values": values}


def library(server: Server) -> Iterator[tuple[str, Any]]:
    """Calls libdivvy.so.1 with the released signatures."""
    lib = ctypes.CDLL(str(harness.PROGRAMS / "libdivvy/libdivvy.so.1"))
    handle, response, text = ctypes.c_void_p(), ctypes.c_char_p(), ctypes.create_string_buffer(32)
    size = ctypes.c_size_t(len(text))
    yield "divvy_open", lib.divvy_open(bytes(server.divvy.root), ctypes.byref(handle), text, size)
    for method, path, body in (("GET", "/v1/jobs/4711", None), ("POST", "/v1/jobs", b"{}"),
                               ("GET", "/v1/jobs/1", None)):
        yield f"divvy_call {method} {path}", lib.divvy_call(
            handle, method.encode(), path.encode(), body, 0, ctypes.byref(response), text, size)
    for key in "state", "request.count", "place.1.uuid", "dependency", "missing", "a..b":
        length = lib.divvy_value(response, key.encode(), text, size)
        yield f"divvy_value {key}", [length, text.value.decode() if length >= 0 else None]
    lib.divvy_close(handle)


def outputs(box: harness.Box) -> dict[str, Any]:
    server = Server(box, "a100-80gb", "a100-80gb", "rtx4090", config="dcgm_names: on\n")
    server.run("divvy mode gpu2 shared")
    found = dict(environments(server))
    server.divvy.wait_state(server.submit("--slice 2g.20gb --time 2h -- sleep 1000"), "running")
    server.submit("--hold --gpus 1 --time 90m --name 'a,\"b\"' -- true")
    server.run("divvy lease --time 1h gpu1")
    server.env["TZ"] = os.environ.get("TZ", "UTC")  # divvyd's: sacct lists only today, and usage only this month
    for collect in metrics, tables, library:
        found.update(collect(server))
    for command in EXIT_CODES:
        found[f"exit code: {command}"] = server.run(f"divvy {command}", check=False).returncode
    return found


def differences(released: Any, today: Any, path: str = "") -> Iterator[str]:
    if isinstance(released, dict) and isinstance(today, dict):
        for key, value in released.items():
            yield from differences(value, today.get(key, "<missing>"), f"{path}[{key}]")
    elif released != today:
        yield f"{path} is {json.dumps(today)}, was {json.dumps(released)}"
