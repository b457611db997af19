"""shim_jobs.py - a shared GPU with the CUDA shim, and jobs that report what they get of it."""
import json
import pathlib
import re
import shutil

from harness import PROGRAMS, Box, Divvy, Machine, run
from host import TEST_DIR

GIB = 1 << 30
SIMULATED = PROGRAMS / "sim/lib"
SHARED = "cards: {default: {pool: queue, mode: shared}}\n"


def serve(box: Box, *gpus: str, sharing: str = "shim: on", more: str = "") -> Divvy:
    box.machine.up(*(gpus or ["rtx4090"]))
    box.divvy.configure(f"{SHARED}sharing: {{{sharing}}}\n{more}")
    return box.divvy.start()


def total_seen(report: str) -> int:
    """The memory of the one GPU in the output of `divvy-probe --json`."""
    (device,) = json.loads(report)["devices"]
    return int(device["total_bytes"])


def shim_directories(divvy: Divvy) -> list[str]:
    return sorted(path.name for path in divvy.root.glob("run/divvy/shim/[!.]*"))


def install_driver(machine: Machine) -> None:
    """Puts the driver's libraries where a package would, so that containers get them."""
    root = pathlib.Path(machine.env["DIVVY_DRIVER_ROOT"])
    version = re.findall(r"\d{3}\.\d+(?:\.\d+)?", (root / "proc/driver/nvidia/version").read_text())[0]
    (root / "usr/lib64").mkdir(parents=True)
    for name in ("libcuda", "libnvidia-ml"):
        shutil.copy(SIMULATED / f"{name}.so.1", root / f"usr/lib64/{name}.so.{version}")
        for link in (f"{name}.so.1", f"{name}.so"):
            (root / "usr/lib64" / link).symlink_to(f"{name}.so.{version}")


def portable_probe(folder: pathlib.Path) -> str:
    """Copies divvy-probe and its C library there; returns the command for an image that has none."""
    programs = (PROGRAMS / "divvy-probe", SIMULATED / "libcuda.so.1")
    libraries = set(re.findall(r"(/\S+) \(0x", run("ldd", *programs).stdout))
    for path in (programs[0], *libraries):
        shutil.copy(path, folder)
    (loader,) = folder.glob("ld-linux*")
    # LeakSanitizer takes the memory of a loader that runs as a program for a leak.
    return f"env ASAN_OPTIONS=detect_leaks=0 {loader} --library-path {folder} {folder}/divvy-probe"


def check_container_limit(user, machine: Machine) -> None:
    """`user` runs containers in user.folder. They mount TEST_DIR, which has the simulated machine."""
    probe = portable_probe(user.folder)
    script = f"{probe} --json --mem 5G && ! {probe} --quiet --mem 7G && ! touch /run/divvy-shim/GPU-*/limits"
    done = user.run("--gpu-mem", "6G", f"--container-arg=--volume={TEST_DIR}:{TEST_DIR}",
                    "--env", f"DIVVY_SIM={machine.folder}",
                    "--env", f"DIVVY_DRIVER_ROOT={machine.env['DIVVY_DRIVER_ROOT']}", "--", "sh", "-c", script)
    assert total_seen(done.stdout) == 6 * GIB and "CUDA_ERROR_OUT_OF_MEMORY" in done.stderr
