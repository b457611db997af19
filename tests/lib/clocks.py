"""clocks.py - moves divvyd's clocks by preloading wall_clock.c."""
import shlex
import shutil
import struct
import time

import harness

DYNAMIC_SUPERVISOR = harness.BUILD / "tests/e2e/divvy-supervise"


def wrap(box, program, env):
    """Makes divvyd run `program` with these variables, instead of its helper of that name."""
    libexec = box.folder / "libexec"
    libexec.mkdir()
    for other in harness.PROGRAMS.iterdir():
        if other.name != program.name:
            (libexec / other.name).symlink_to(other)
    command = ["env", "ASAN_OPTIONS=verify_asan_link_order=0", *(f"{name}={value}" for name, value in env.items()),
               str(program)]
    harness.write_program(libexec / program.name, f'#!/bin/sh\nexec {shlex.join(command)} "$@"\n')
    box.divvy.daemon_env["DIVVY_LIBEXEC"] = str(libexec)


def dynamic_supervisor(box):
    program = box.folder / "dynamic" / DYNAMIC_SUPERVISOR.name
    program.parent.mkdir()
    shutil.copy(DYNAMIC_SUPERVISOR, program)
    for helper in "freeze", "divvy-checkpoint":  # it looks beside itself
        program.with_name(helper).symlink_to(harness.PROGRAMS / helper)
    return program


def slow_down_supervisors(box, factor):
    """Their limits last `factor` times longer."""
    file = box.folder / "boot_clock"
    file.write_bytes(struct.pack("q", 0))
    program = dynamic_supervisor(box)
    wrap(box, program, {"LD_PRELOAD": harness.BUILD / "tests/e2e/libwall_clock.so", "BOOT_CLOCK": file,
                        "BOOT_CLOCK_SLOWDOWN": factor})


class Clock:
    """CLOCK_BOOTTIME of divvyd and what it starts, moved by hand."""

    def __init__(self, box: harness.Box) -> None:
        self.file = box.folder / "clock"
        self.moved = 0
        self.move(0)
        box.divvy.daemon_env = {"LD_PRELOAD": str(harness.BUILD / "tests/e2e/libwall_clock.so"),
                                "BOOT_CLOCK": str(self.file)}

    def move(self, seconds: int) -> None:
        self.moved += seconds
        with open(self.file, "r+b" if self.file.exists() else "wb") as file:
            file.write(struct.pack("q", self.moved))

    def include_endpoints(self, box: harness.Box) -> None:
        """Moves the clock of services' endpoints too, which inherit no environment."""
        wrap(box, harness.PROGRAMS / "divvy-endpoint", box.divvy.daemon_env)

    def now(self) -> float:
        return self.moved + time.clock_gettime(time.CLOCK_BOOTTIME)


class WallClock:
    """What divvyd takes for the time of day."""

    def __init__(self, box: harness.Box) -> None:
        self.file = box.folder / "clock"
        self.file.write_bytes(struct.pack("q", 0))
        box.divvy.daemon_env = {"LD_PRELOAD": str(harness.BUILD / "tests/e2e/libwall_clock.so"),
                                "WALL_CLOCK": str(self.file)}

    def put_forward(self, seconds: int) -> None:
        with open(self.file, "r+b") as file:
            file.write(struct.pack("q", seconds))


class BothClocks(WallClock):
    """The time of day and CLOCK_BOOTTIME, of divvyd and also of its supervisors, which inherit no environment."""

    def __init__(self, box: harness.Box) -> None:
        super().__init__(box)
        self.boot_file = box.folder / "boot_clock"
        self.boot_file.write_bytes(struct.pack("q", 0))
        self.skipped = 0
        box.divvy.daemon_env["BOOT_CLOCK"] = str(self.boot_file)
        wrap(box, dynamic_supervisor(box), box.divvy.daemon_env)

    def skip_boot_time(self, seconds: int) -> None:
        self.skipped += seconds
        with open(self.boot_file, "r+b") as file:
            file.write(struct.pack("q", self.skipped))
