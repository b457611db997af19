"""run [PART...] [-- PYTEST OPTION...] - tests Divvy on this machine's GPU, and changes none of its settings.

Run it as root, with a python3 that has pytest and PyTorch and that all users can run. It needs one idle GPU of at
least 80 GB with MIG off: the first, or the first of CUDA_VISIBLE_DEVICES. After `eval "$(divvy-sim env)"`, it tests
the simulator instead.

The parts are the files tests/gpu/test_PART.py; by default all run. A part fails if it takes five minutes (pause_trial:
30), leaves a process behind, or if a setting of a GPU or of the driver differs afterwards.
"""

import contextlib
import ctypes
import importlib.util
import json
import os
import pathlib
import signal
import subprocess
import sys
import time

HERE = pathlib.Path(__file__).resolve().parent
REFUSAL = "This build changes no GPU settings."
LEAST_BYTES = 78 << 30
PART_SECONDS = 280  # the rest of five minutes is for its clean-up
TRIAL_SECONDS = 30 * 60
CLEAN_UP_SECONDS = 15
PR_SET_CHILD_SUBREAPER = 36


class Unfit(Exception):
    """The stage cannot run here."""


def gpu_state(env, seconds=0):
    """See gpu_state.py."""
    command = [sys.executable, "-I", HERE / "gpu_state.py", str(seconds)]
    done = subprocess.run(command, env=env, capture_output=True, text=True, check=False)
    if done.returncode:
        raise Unfit(f"the hardware stage needs an NVIDIA GPU, but {done.stderr.strip()}")
    return json.loads(done.stdout)


def changed_settings(before, after):
    before, after = before["settings"], after["settings"]
    names = [name for name in {**before, **after} if before.get(name) != after.get(name)]
    return [f"{name} was {before.get(name)}, and is {after.get(name)}" for name in names]


def require_refusal(programs):
    """With an empty environment, so that only the build can be the reason."""
    for name in "divvy", "divvyd":
        said = subprocess.run([programs / name, "--version"], env={}, capture_output=True, text=True, check=False)
        if REFUSAL not in said.stdout.splitlines():
            raise Unfit(
                f"{programs / name} does not say '{REFUSAL}' Make the pack with scripts/pack-gpu-tests. {said.stderr}"
            )


def require_idle_gpu(env):
    state = gpu_state(env)
    if state["in_mig_mode"]:
        raise Unfit(f"gpu{state['index']} is in MIG mode, which this stage will not change; choose another GPU")
    if state["total_bytes"] < LEAST_BYTES:
        raise Unfit(f"gpu{state['index']} is too small: the programs that run side by side need a GPU of 80 GB")
    if state["process_bytes"]:
        raise Unfit(f"gpu{state['index']} is in use; choose an idle one with CUDA_VISIBLE_DEVICES")
    return state


def require_host():
    needed = ["pytest"] if "DIVVY_SIM" in os.environ else ["pytest", "torch"]
    if missing := [name for name in needed if not importlib.util.find_spec(name)]:
        raise Unfit(f"{sys.executable} lacks {' and '.join(missing)}; activate the environment that has PyTorch")
    if os.getuid() != 0:
        raise Unfit("the hardware stage needs root, to run jobs as two users")
    as_nobody = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", sys.executable, "-c"]
    find_torch = "import importlib.util; assert importlib.util.find_spec('torch')"
    if "torch" in needed and subprocess.call([*as_nobody, find_torch], cwd="/", stderr=subprocess.DEVNULL):
        raise Unfit(f"other users cannot run {sys.executable} with PyTorch; install it outside a home directory")


def living_children():
    """This process is a subreaper, so they include every daemon and job whose parent has ended."""
    with contextlib.suppress(ChildProcessError):
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass
    found = {}
    for path in pathlib.Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):
            name, _, rest = path.read_text().partition("(")[2].rpartition(")")
            if int(rest.split()[1]) == os.getpid():
                found[int(path.parent.name)] = name
    return found


def end_leftovers(grace_seconds):
    """Kills the processes that do not end within that time, and returns a sentence for each."""
    end, killed = time.monotonic() + grace_seconds, {}
    while (children := living_children()) and time.monotonic() < end + CLEAN_UP_SECONDS:
        if time.monotonic() >= end:
            killed |= children
            for pid in children:
                os.kill(pid, signal.SIGKILL)
        time.sleep(0.05)
    return [f"it left the process {pid} ({name}) behind" for pid, name in killed.items()]


def run_part(command, seconds=PART_SECONDS, grace_seconds=3):
    """Returns what was wrong."""
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, ctypes.c_ulong(1))
    before = gpu_state(os.environ)
    process = subprocess.Popen(command, stdin=subprocess.DEVNULL, start_new_session=True)
    try:
        faults = ["its tests failed"] if process.wait(seconds) else []
    except (subprocess.TimeoutExpired, KeyboardInterrupt) as reason:
        faults = [f"it was stopped after {seconds} s"]
        if isinstance(reason, KeyboardInterrupt):
            signal.signal(signal.SIGINT, signal.SIG_IGN)  # a second one must not skip the clean-up and the comparison
            faults = ["interrupted"]
        process.send_signal(signal.SIGINT)
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(CLEAN_UP_SECONDS)
    return faults + end_leftovers(grace_seconds) + changed_settings(before, gpu_state(os.environ))


def pytest_command(part, options):
    reports = os.environ.get("DIVVY_TEST_REPORTS")
    report = [f"--junitxml={reports}/{part}.xml"] if reports else []
    quiet = ["-q", "-s", "--tb=short", "-p", "no:cacheprovider"]
    return [sys.executable, "-m", "pytest", *quiet, *report, *options, HERE / f"test_{part}.py"]


def main(arguments):
    end = arguments.index("--") if "--" in arguments else len(arguments)
    known = sorted(path.stem.removeprefix("test_") for path in HERE.glob("test_*.py"))
    parts, options = arguments[:end] or known, arguments[end + 1 :]
    if set(parts) - set(known):
        print(f"{__doc__}\nThe parts are: {' '.join(known)}")
        return 0 if parts in (["-h"], ["--help"]) else 2
    require_idle_gpu(os.environ)
    sys.path.append(str(HERE.parent))
    public_copy = importlib.import_module("public_copy")
    require_refusal(public_copy.original_build() / "src")
    require_host()
    importlib.import_module("hermetic").clean_up_when_terminated()
    os.umask(0o022)
    public_copy.enter()
    os.environ.update(DIVVY_TEST_HOSTS_GPU="1", PYTEST_DISABLE_PLUGIN_AUTOLOAD="1", PYTHONDONTWRITEBYTECODE="1")
    failed = False
    for part in parts:
        print(f"== {part}", flush=True)
        began = time.monotonic()
        faults = run_part(pytest_command(part, options), TRIAL_SECONDS if part == "pause_trial" else PART_SECONDS)
        print(f"== {part}: {'; '.join(faults) or 'passed'} ({time.monotonic() - began:.0f} s)", flush=True)
        failed |= bool(faults)
        if "interrupted" in faults:
            break
    return int(failed)


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except Unfit as unfit:
        sys.exit(str(unfit))
