"""odd_nvml.py - puts tests/lib/odd_nvml.c in front of a machine's NVML. That file lists the quirks."""

import harness


def install(box, *quirks):
    """For the programs that are started from now on. Call it once the machine is up."""
    directory = box.folder / "odd"
    directory.mkdir()
    directory.chmod(0o755)
    (directory / "nvml.so").symlink_to(harness.BUILD / "tests/e2e/libodd_nvml.so")
    # divvyd looks for libcuda beside NVML.
    (directory / "libcuda.so.1").symlink_to(harness.PROGRAMS / "sim/lib/libcuda.so.1")
    box.machine.env["DIVVY_NVML"] = str(directory / "nvml.so")
    for quirk in quirks:
        switch(box, quirk).touch()


def switch(box, quirk):
    """The file whose existence turns the quirk on."""
    return box.machine.folder / f"odd.{quirk}"
