"""divvy where it is two programs: a quick one, and all verbs in another."""
import os
import pwd
import shutil
import subprocess

import pytest

import harness

ALL = harness.PROGRAMS / "divvy-all"
pytestmark = [pytest.mark.unsanitized,
              pytest.mark.skipif(not ALL.exists(), reason="divvy is one program in this build")]


def test_the_quick_part_loads_no_library():
    elf = harness.run("readelf", "--wide", "--segments", "--dynamic", harness.PROGRAMS / "divvy").stdout
    assert "LOAD" in elf and "INTERP" not in elf and "NEEDED" not in elf


def test_a_user_in_a_files_name_is_asked_of_the_name_service(box):
    box.machine.up("a100-80gb:1")
    box.divvy.start()
    user = pwd.getpwuid(os.getuid()).pw_name
    job = box.divvy.submit("--output", "by-%u", "--", "true")
    assert box.divvy.json("show", job)["output"].endswith(f"/by-{user}")
    script = box.folder / "by.sh"
    script.write_text("#!/bin/sh\n#DIVVY --output in-%u\ntrue\n#DIVVY --name late\n")
    done = box.divvy.run("submit", script)
    assert box.divvy.json("show", done.stdout.strip())["output"].endswith(f"/in-{user}")
    assert done.stderr.count("is ignored, because") == 1  # and nothing was said twice


def test_without_its_other_half_it_says_what_is_missing(box):
    alone = box.folder / "divvy"
    shutil.copy(harness.PROGRAMS / "divvy", alone)
    if os.path.exists("/usr/local/libexec/divvy/divvy-all"):
        pytest.skip("another Divvy is installed here, and would be called")
    done = subprocess.run([alone, "no-such-verb"], capture_output=True, text=True, check=False)
    assert done.returncode == 1 and "divvy-all" in done.stderr and not done.stdout
