"""abbreviations.py - long options may be abbreviated, so a new one can break a command line.

To keep an abbreviation that a new option makes ambiguous, add it as a hidden alias.
"""
import pathlib
import re
from collections.abc import Collection, Iterator, Mapping

import harness

GETOPT_PROGRAMS = ("divvy-exporter", "srun/squeue", "srun/sacct", "srun/scancel", "srun/scontrol",
                   "srun/sinfo", "srun/sshare", "srun/sacctmgr")
Options = Mapping[str, Collection[str]]  # command -> its long options


def getopt_options() -> dict[str, list[str]]:
    """Programs with an incomplete --help: getopt lists every option for the empty prefix."""
    found = {}
    for program in GETOPT_PROGRAMS:
        if (harness.PROGRAMS / program).exists():
            error = harness.run(harness.PROGRAMS / program, "--=", env={}, check=False).stderr
            found[program] = re.findall(r"'(--\w[\w-]*)'", error)
    return found


def expand(prefix: str, options: Collection[str]) -> list[str]:
    return [prefix] if prefix in options else [name for name in options if name.startswith(prefix)]


def at_risk(released: Options, today: Options) -> Iterator[tuple[str, str, str]]:
    """(command, prefix, option) for each prefix that no longer selects only that option."""
    for command, options in released.items():
        for name in options:
            for prefix in (name[:end] for end in range(3, len(name) + 1)):
                if expand(prefix, options) == [name] != expand(prefix, today.get(command, ())):
                    yield command, prefix, name


def lost(released: Options, today: Options, directory: pathlib.Path) -> Iterator[str]:
    """Tries the prefixes at risk, because hidden aliases are not listed anywhere."""
    env = {"DIVVY_ROOT": str(directory / "none"), "DIVVY_SIM": str(directory / "none")}
    for command, prefix, name in at_risk(released, today):
        if command.startswith("divvy mig-parted"):
            continue  # like nvidia-mig-parted, it has no abbreviations
        program, *words = command.split()
        error = harness.run(harness.PROGRAMS / program, *words, prefix, "--help", "--help",
                            env=env, check=False).stderr
        taken_over = prefix in today.get(command, ()) and command not in GETOPT_PROGRAMS
        if taken_over or re.search("no option|ambiguous|unrecognized|did you mean", error):
            yield f"{command} {prefix} no longer means {name}"
