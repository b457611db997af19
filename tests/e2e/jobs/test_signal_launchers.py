"""Below uv or pixi, which forward signals, a program gets each signal once.

A stand-in plays both, unless DIVVY_TEST_LAUNCHERS names a directory with the real programs.
"""

import os
import shutil
import signal
import struct
import sys

import harness
import pytest
from supervisor import SECOND, SIGNAL, Client, attached, attempt  # noqa: F401

HOUR = 3600 * SECOND
REAL = os.environ.get("DIVVY_TEST_LAUNCHERS")
STAND_IN = """
import os, signal, subprocess, sys, time
open("/proc/self/comm", "w").write(os.path.basename(sys.argv[0]))
for number in signal.SIGHUP, signal.SIGINT, signal.SIGUSR1, signal.SIGTERM:
    signal.signal(number, lambda number, _: (time.sleep(0.02), child.send_signal(number)))
child = subprocess.Popen(sys.argv[2:])
sys.exit(child.wait())
"""
COUNTER = """
import os, signal, sys, time
read, write = os.pipe()
os.set_blocking(write, False)
signal.set_wakeup_fd(write)  # one byte for each delivery
signal.signal(int(sys.argv[1]), lambda *_: None)
open("ready", "w").close()
os.read(read, 1)
time.sleep(float(sys.argv[2]))
os.write(write, b".")
open("count", "w").write(str(len(os.read(read, 100))))
"""


@pytest.fixture(params=["uv", "pixi"] if REAL else ["uv"])
def launcher(request, attempt):  # noqa: F811
    """The words before a program."""
    path = attempt.work / request.param
    (attempt.work / "count.py").write_text(COUNTER)
    (attempt.work / "pixi.toml").write_text('[workspace]\nchannels = []\nplatforms = ["linux-64", "linux-aarch64"]\n')
    if REAL:
        shutil.copy(f"{REAL}/{request.param}", path)
    else:
        harness.write_program(path, f"#!{sys.executable}\n{STAND_IN}")
    return ["env", f"HOME={attempt.work}", "UV_OFFLINE=1", str(path), "run"]


def counter(number, seconds=0.5 if REAL else 0.2):
    return [sys.executable, "count.py", str(int(number)), str(seconds)]


def wait_until_ready(attempt):  # noqa: F811
    harness.until((attempt.work / "ready").exists, f"the program has its handler: {attempt.output()}")


@pytest.mark.parametrize("name, whom", [("USR1", None), ("USR1", "all"), ("HUP", None), ("TERM", "all")])
def test_the_warning_before_the_limit(attempt, launcher, name, whom):  # noqa: F811
    job = {"limit_us": 2 * HOUR, "signal": name, "signal_before_us": HOUR, "signal_to": whom}
    attempt.write(*launcher, *counter(signal.Signals[f"SIG{name}"]), kill_grace_us=HOUR, job=job).start()
    wait_until_ready(attempt)
    attempt.limit(HOUR)
    attempt.finish()
    assert attempt.output("count") == "1"


def test_the_warning_spares_a_script_below_the_launcher(attempt, launcher):  # noqa: F811
    (attempt.work / "job.sh").write_text('"$@"; echo goes on\n')
    job = {"limit_us": 2 * HOUR, "signal": "USR1", "signal_before_us": HOUR}
    attempt.write(*launcher, "sh", "job.sh", *counter(signal.SIGUSR1), kill_grace_us=HOUR, job=job).start()
    wait_until_ready(attempt)
    attempt.limit(HOUR)
    attempt.finish()
    assert attempt.output("count") == "1" and "goes on" in attempt.output()


@pytest.mark.parametrize("number", [signal.SIGUSR1, signal.SIGINT, signal.SIGTERM])
def test_a_signal_for_divvy_run(attempt, launcher, number):  # noqa: F811
    with open(os.devnull, "r+") as null:
        path = attached(attempt, *launcher, *counter(number), kill_grace_us=HOUR)
        client = Client(path, fds=[null.fileno()] * 3)
    wait_until_ready(attempt)
    client.send(SIGNAL, struct.pack("I", number))
    client.until_exit()
    assert attempt.output("count") == "1"


@pytest.mark.slow
def test_a_save_may_take_the_whole_grace_period(attempt, launcher):  # noqa: F811
    program = "import signal, time; signal.signal(15, lambda *_: print('signal', flush=True)); open('ready', 'w'); time.sleep(600)"
    (attempt.work / "save.py").write_text(program)
    attempt.write(*launcher, sys.executable, "save.py", kill_grace_us=3 * SECOND).start()
    wait_until_ready(attempt)
    attempt.stop()
    attempt.finish()
    assert attempt.output().splitlines().count("signal") == 1
