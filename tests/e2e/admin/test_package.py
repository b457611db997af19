"""The packages' removal scripts and settings, as far as they can be tested without systemd."""
import os
import re

import pytest

import harness
from gpu_holders import close, hold, in_mig_mode
from host import require, without
from package_scripts import SCRIPTS, remove_package, script


def test_a_removal_waits_for_jobs_and_a_purge_leaves_them_their_folder(box):
    box.machine.up("a100-80gb:1")
    box.divvy.under = without("sys_ptrace")
    divvy = box.divvy.start()
    job = divvy.submit("--output", "/dev/null", "--", "sleep", "1000")
    divvy.wait_state(job, "running")
    for _ in ("with divvyd", "without"):
        refused = script(box, "prerm", "remove")
        assert refused.returncode == 1
        assert refused.stderr == f"divvy: jobs are running; end them first: divvy cancel {job}\n"
        assert script(box, "prerm", "upgrade").returncode == 0
        if divvy.daemon:
            divvy.kill()
    folder = divvy.root / f"var/lib/divvy/jobs/{job}.1"
    refused = script(box, "postrm", "purge")
    assert refused.returncode == 1 and str(folder) in refused.stderr
    assert (folder / "spec.json").exists() and (divvy.root / "var/lib/divvy/divvy.db").exists()

    divvy.start().run("cancel", job)
    divvy.wait(job)
    harness.until(lambda: script(box, "prerm", "remove").returncode == 0, "the supervisor has ended")
    assert divvy.daemon.wait(harness.PATIENCE) == 0, "a divvyd that was started by hand is stopped"
    assert script(box, "postrm", "purge").returncode == 0
    assert not (divvy.root / "var/lib/divvy").exists() and not (divvy.root / "etc/divvy").exists()


def run_slice_job(divvy, gpu):
    divvy.wait_state(divvy.submit("--slice", "1g.10gb", "--gpu-type", gpu, "--", "true"), "completed")


@pytest.mark.slow
def test_a_removal_disables_the_mig_mode_of_jobs_and_keeps_the_pools(box, divvy):
    run_slice_job(divvy, "gpu0")
    divvy.run("slice", "create", "--yes", "gpu1", "3g.40gb")
    said = remove_package(box)
    assert in_mig_mode(box.machine) == [1]
    assert "MIG is off again on gpu0" in said and "gpu1 stays in MIG mode" in said
    assert f"nvidia-smi -i {box.machine.status()['cards'][1]['uuid']} -mig 0" in said
    run_slice_job(divvy.start(), "gpu0")


@pytest.mark.slow
@pytest.mark.unsanitized
def test_a_removal_names_a_monitor_and_leaves_later_slices(box, divvy):
    run_slice_job(divvy, "gpu0")
    run_slice_job(divvy, "gpu1")
    refused = harness.run(harness.PROGRAMS / "divvy-restore-gpus", env=divvy.env, check=False)
    assert refused.returncode == 1 and "stop it first" in refused.stderr
    monitor = hold(box.machine)
    assert "gpu0 stays in MIG mode" in remove_package(box)
    assert f"pid {monitor.pid} " in harness.run(harness.PROGRAMS / "divvy-restore-gpus", env=divvy.env).stderr
    close(monitor)
    divvy.run("slice", "create", "gpu1", "2g.20gb")
    remove_package(box)
    assert [len(gpu["gpu_instances"]) for gpu in box.machine.status()["cards"]] == [0, 2]
    assert in_mig_mode(box.machine) == [1]


def test_a_purge_empties_a_state_directory_that_has_its_own_volume(tmp_path):
    require("mounts")
    for directory in ("volume/lost+found", "volume/backup/old", "var/lib/divvy", "etc/divvy"):
        (tmp_path / directory).mkdir(parents=True)
    harness.run("unshare", "--mount", "sh", "-ec",
                'mount --bind "$0/volume" "$0/var/lib/divvy"; DPKG_ROOT=$0 sh "$1" purge',
                tmp_path, SCRIPTS / "divvy.postrm")
    assert os.listdir(tmp_path / "volume") == ["lost+found"]
    assert not (tmp_path / "etc/divvy").exists()


def test_needrestart_skips_exactly_the_units_that_run_jobs():
    """needrestart evaluates the file as Perl, and skips a unit whose pattern has the value 0."""
    units = {path.stem.replace("@", "@7.1"): path.read_text()
             for path in (harness.SOURCE / "dist/systemd").glob("*.service.in")}
    skipped = harness.run("perl", "-le", """
        %nrconf = (override_rc => {qr(^dbus) => 0});
        defined do shift or die $@;
        $rules = $nrconf{override_rc};
        for $unit (@ARGV) { print $unit if grep { $unit =~ $_ && !$rules->{$_} } keys %$rules }
        """, harness.SOURCE / "dist/needrestart/divvy.conf", "dbus.service", *units).stdout.split()
    assert skipped == ["dbus.service", *(name for name, text in units.items() if "/divvy-supervise " in text)]
    assert "divvy-job@7.1.service" in skipped


def test_each_package_stops_the_services_that_debhelper_leaves_running():
    """With --no-start, dh_installsystemd generates no stop on removal."""
    rules = (SCRIPTS / "rules").read_text().replace("\\\n", "")
    calls = re.findall(r"dh_installsystemd -p(\S+) (.*--no-start.*)", rules)
    assert calls
    for package in dict(calls):
        arguments = " ".join(text for name, text in calls if name == package)
        prerm = (SCRIPTS / f"{package}.prerm").read_text()
        stop = re.search(r"deb-systemd-invoke stop (.*) >", prerm)
        assert stop and stop[1].split() == re.findall(r"\S+\.service", arguments), package
