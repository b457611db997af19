"""An installation works in another directory than its configured prefix."""
import pathlib

import pytest

import harness
from host import require
from installation import install


def test_a_moved_installation_runs_a_job_with_its_own_files(box):
    prefix = install(box.folder / "my tools")
    (box.folder / "link").symlink_to(prefix / "bin/divvy")
    box.divvy.programs, box.divvy.client = prefix / "sbin", box.folder / "link"
    box.machine.up("a100-80gb:1")
    assert f"DIVVY_NVML='{prefix}/lib" in harness.run(prefix / "bin/divvy-sim", "env", env=box.machine.env).stdout
    box.divvy.start().run("pool", "gpu0", "queue")
    assert "MIG 1g.10gb" in box.divvy.run("run", "--slice", "1g.10gb", "--", prefix / "bin/divvy-probe").stdout
    (box.folder / "job.sh").write_text("#!/bin/sh\n#SBATCH --output=found\ncommand -v srun\n")
    box.divvy.wait(box.divvy.submit(box.folder / "job.sh"))
    assert (box.folder / "found").read_text() == f"{prefix}/libexec/divvy/slurm/srun\n"
    (prefix / "share/divvy/presets/vllm.yaml").write_text("[")
    refused = box.divvy.run("service", "start", "chat", "--gpus", "1", "--", "true", check=False)
    assert f"{prefix}/share/divvy/presets/vllm.yaml" in refused.stderr


def test_a_directory_like_tmp_is_never_taken_for_the_prefix(box):
    prefix = install(box.folder / "shared")
    prefix.chmod(0o1777)
    done = harness.run(prefix / "bin/divvy-sim", "env", env=box.machine.up("a100-80gb:1").env, check=False)
    assert "/divvy/sim" in done.stdout + done.stderr and str(prefix) not in done.stdout + done.stderr


def test_units_run_the_moved_programs(box):
    box.divvy.client = install(box.folder / "100% mine") / "bin/divvy"
    box.divvy.run("setup", "--root", box.divvy.root)
    lines = [line for unit in (box.divvy.root / "etc/systemd/system").iterdir() for line in unit.read_text().splitlines()]
    prefix = f"{box.folder}/100%% mine"
    assert f'ExecStart="{prefix}/sbin/divvyd"' in lines
    assert f'ExecStopPost=-"{prefix}/libexec/divvy/divvy-supervise" --unlimit /var/lib/divvy/jobs/%i' in lines
    assert "ExecStartPre=-+/usr/bin/nvidia-modprobe -c 0 -u" in lines
    assert [line for line in lines if line.startswith("Exec") and "/divvy" in line.replace("/var/lib/divvy", "") and prefix not in line] == []


@pytest.mark.root
def test_system_units_need_files_that_only_root_can_write(box):
    require("mounts")
    prefix = install(box.folder / "divvy")
    # Hides the host's divvyd, its configuration and its units.
    hidden = [path for path in ("/run", "/etc/divvy", "/etc/systemd", "/lib/systemd", "/usr/local/lib/systemd")
              if pathlib.Path(path).is_dir()]

    def setup(change, place="/run/opt/divvy"):
        script = ('for path; do mount -t tmpfs -o mode=755 none "$path"; done; mkdir -p /run/systemd/system "$PLACE"; '
                  f'cp -r "$0/." "$PLACE"; cd "$PLACE"; {change}; unset DIVVY_ROOT; bin/divvy setup --dry-run')
        return harness.run("unshare", "--mount", "sh", "-ec", script, prefix, *hidden,
                           env={**box.machine.env, "PLACE": place}, check=False)

    accepted = setup("true")
    assert accepted.returncode == 0 and "/etc/systemd/system/divvyd.service" in accepted.stdout, accepted.stderr
    for refused, reason in (
            (setup("chown 1000 .."), "/run/opt belongs to uid 1000"),
            (setup("chmod g+w libexec/divvy/divvy-supervise"), "divvy-supervise may be written by its group"),
            (setup("chown 1000 share/divvy/systemd/divvyd.service"), "divvyd.service belongs to uid 1000"),
            (setup("true", "/run/user/0/divvy"), "no access to /run/user/"),
            (setup("true", "/run/anna's"), "special character")):
        assert refused.returncode == 5 and reason in refused.stderr and "chown" not in refused.stderr, refused.stderr
        assert "would make" not in refused.stdout
