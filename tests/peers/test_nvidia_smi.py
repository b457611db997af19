"""NVIDIA's own command, unmodified, on the simulated driver."""
import pathlib
import re
import subprocess

import pytest

import harness
import suggested_commands

MIG_LINE = re.compile(r"^  MIG (\S+)\s+Device\s+(\d+): \(UUID: (MIG-[0-9a-f-]{36})\)$", re.M)


def test_lists_the_cards(nvidia_smi):
    lines = nvidia_smi("-L").stdout.splitlines()
    assert len(lines) == 2
    for index, line in enumerate(lines):
        assert re.fullmatch(rf"GPU {index}: NVIDIA A100-SXM4-80GB \(UUID: GPU-[0-9a-f-]{{36}}\)", line)


def test_it_resets_a_gpu_under_maintenance_beside_a_job(divvy, nvidia_smi):
    divvy.run("maintenance", "begin", "gpu0")
    job = divvy.submit("--gpus", "1", "--", "divvy-probe", "--seconds", "600")
    divvy.wait_state(job, "running")
    assert "successfully reset" in nvidia_smi("-r", "-i", "0").stdout
    divvy.run("maintenance", "end")
    divvy.run("run", "--gpus", "1", "--", "true")
    assert divvy.show(job)["state"] == "running"


def test_it_accepts_the_commands_that_divvy_suggests(nvidia_smi):
    """A GPU may refuse a command in its present state; status 2 is for wrong arguments."""
    commands = [one.partition(" |")[0] for one in suggested_commands.suggested()
                if one.startswith("nvidia-smi ") and not one.endswith(" ...")]
    assert len(commands) > 20
    for command in commands:
        words = command.replace("mig%", "mig").replace("-cgi %", "-cgi 19").replace("-mig %", "-mig 1").replace("%", "0").split()
        done = nvidia_smi(*words[1:], check=False)
        assert done.returncode != 2, f"{command}\n{done.stdout}"


def test_lists_the_slices(sliced, nvidia_smi):
    found = MIG_LINE.findall(nvidia_smi("-L").stdout)
    assert sorted(name for name, _, _ in found) == ["2g.20gb", "2g.20gb", "3g.40gb"]
    assert len({uuid for _, _, uuid in found}) == 3


def test_draws_its_plain_table(nvidia_smi):
    shown = nvidia_smi().stdout
    assert shown.count("NVIDIA A100-SXM4-80GB") == 2
    assert re.search(r"\d+MiB / 81920MiB", shown)
    assert "No running processes found" in shown
    assert "MIG devices" not in shown


def test_draws_its_mig_table(sliced, nvidia_smi):
    shown = nvidia_smi().stdout
    assert "Enabled" in shown
    table = shown.split("MIG devices", 1)[1]
    # one line an instance: GPU, GI, CI, MIG device, memory
    rows = re.findall(r"^\|\s+0\s+(\d+)\s+(\d+)\s+(\d+)\s+\|", table, re.M)
    assert len(rows) == 3
    assert sorted(int(device) for _, _, device in rows) == [0, 1, 2]


def test_the_table_shows_who_uses_a_slice(sliced, nvidia_smi):
    probe = subprocess.Popen([harness.PROGRAMS / "divvy-probe", "--mem", "1G", "--seconds", "20"],
                             env=sliced.env, stdout=subprocess.DEVNULL)
    try:
        shown = harness.until(
            lambda: (lambda s: s if str(probe.pid) in s else None)(nvidia_smi().stdout),
            "the probe stands in the process table")
        row = next(line for line in shown.splitlines() if f" {probe.pid} " in line)
        assert " C " in row and "divvy-probe" in row
    finally:
        probe.kill()
        probe.wait()


def test_reports_everything(nvidia_smi):
    shown = nvidia_smi("-q").stdout
    assert re.search(r"Attached GPUs\s+: 2", shown)
    assert len(re.findall(r"Product Name\s+: NVIDIA A100-SXM4-80GB", shown)) == 2
    assert re.search(r"FB Memory Usage\n\s+Total\s+: 81920 MiB", shown)


def test_reports_what_is_broken(machine, nvidia_smi):
    machine.sim("fault", "gpu0", "ecc:2", "sram:1", "remap-pending", "hot")
    shown = nvidia_smi("-q", "-i", "0").stdout
    volatile = re.search(r"Volatile\n(.*?)Aggregate\n", shown, re.S)[1]
    assert re.search(r"DRAM Uncorrectable\s+: 2\n", volatile)
    assert re.search(r"SRAM Uncorrectable (SEC-DED)?\s*: 1\n", volatile)
    rows = shown.split("Remapped Rows\n", 1)[1]
    assert re.search(r"Uncorrectable Error\s+: 1\n\s+Pending\s+: Yes\n", rows)
    assert re.search(r"HW Thermal Slowdown\s+: Active\n\s+HW Power Brake Slowdown\s+: Not Active", shown)
    machine.sim("reset", "gpu0")
    mended = nvidia_smi("-q", "-i", "0").stdout
    assert re.search(r"DRAM Uncorrectable\s+: 0\n", mended.split("Volatile\n", 1)[1])
    assert re.search(r"DRAM Uncorrectable\s+: 2\n", mended.split("Aggregate\n", 1)[1])
    assert re.search(r"Pending\s+: No\n", mended.split("Remapped Rows\n", 1)[1])


def test_reports_everything_of_a_sliced_card(sliced, nvidia_smi):
    shown = nvidia_smi("-q", "-i", "0").stdout
    assert re.search(r"MIG Mode\n\s+Current\s+: Enabled\n\s+Pending\s+: Enabled", shown)
    assert len(re.findall(r"^\s+MIG Device$", shown, re.M)) == 3


def test_answers_queries(sliced, nvidia_smi):
    shown = nvidia_smi("--query-gpu=name,memory.total,mig.mode.current", "--format=csv").stdout
    assert shown.splitlines() == [
        "name, memory.total [MiB], mig.mode.current",
        "NVIDIA A100-SXM4-80GB, 81920 MiB, Enabled",
        "NVIDIA A100-SXM4-80GB, 81920 MiB, Disabled",
    ]


def test_answers_for_processes(machine, nvidia_smi):
    probe = subprocess.Popen([harness.PROGRAMS / "divvy-probe", "--mem", "2G", "--seconds", "20"],
                             env=machine.env, stdout=subprocess.DEVNULL)
    try:
        def listed():
            rows = nvidia_smi("--query-compute-apps=pid,used_memory,name",
                              "--format=csv,noheader").stdout.splitlines()
            return rows if rows and int(rows[0].split(", ")[1].split()[0]) >= 2048 else None
        rows = harness.until(listed, "the probe is listed with its memory")
        assert len(rows) == 1
        pid, memory, name = rows[0].split(", ")
        assert int(pid) == probe.pid and name.endswith("divvy-probe")
        assert int(memory.split()[0]) < 3072
    finally:
        probe.kill()
        probe.wait()


def test_turns_mig_on_and_off(nvidia_smi):
    query = ("-i", "0", "--query-gpu=mig.mode.current,mig.mode.pending", "--format=csv,noheader")
    nvidia_smi("-i", "0", "-mig", "1")
    assert nvidia_smi(*query).stdout.strip() == "Enabled, Enabled"
    nvidia_smi("-i", "0", "-mig", "0")
    assert nvidia_smi(*query).stdout.strip() == "Disabled, Disabled"


@pytest.mark.parametrize("option, words", [
    ("-lgip", ["MIG 1g.10gb", "MIG 2g.20gb", "MIG 3g.40gb", "MIG 4g.40gb", "MIG 7g.80gb"]),
    ("-lgipp", ["{0,1,2,3,4,5,6}:1", "{0,2,4}:2", "{0,4}:4", "{0}:8"]),
    ("-lgi", ["MIG 3g.40gb", "MIG 2g.20gb"]),
    ("-lcip", ["MIG 3g.40gb", "MIG 1c.3g.40gb"]),
    ("-lci", ["MIG 3g.40gb", "MIG 2g.20gb"]),
])
def test_lists_geometry(sliced, nvidia_smi, option, words):
    shown = nvidia_smi("mig", "-i", "0", option).stdout
    assert not [word for word in words if word not in shown], shown


def test_cuts_and_clears(nvidia_smi):
    nvidia_smi("-i", "0", "-mig", "1")
    made = nvidia_smi("mig", "-i", "0", "-cgi", "9,14,14", "-C").stdout
    assert len(re.findall(r"Successfully created GPU instance ID", made)) == 3
    assert len(re.findall(r"Successfully created compute instance ID", made)) == 3
    assert nvidia_smi("mig", "-i", "0", "-dgi", check=False).returncode != 0  # slices inside
    nvidia_smi("mig", "-i", "0", "-dci")
    nvidia_smi("mig", "-i", "0", "-dgi")
    assert "No GPU instances found" in nvidia_smi("mig", "-i", "0", "-lgi", check=False).stdout


def test_refuses_what_does_not_fit(sliced, nvidia_smi):
    refused = nvidia_smi("mig", "-i", "0", "-cgi", "0", check=False)
    assert refused.returncode != 0
    assert "Insufficient Resources" in refused.stdout


def test_sets_the_length_of_a_turn(nvidia_smi):
    nvidia_smi("compute-policy", "-i", "1", "--set-timeslice=2")
    shown = nvidia_smi("compute-policy", "-l").stdout
    assert re.findall(r"\|\s+(\d+)\s+Timeslice\s+(\w+)", shown) == [("0", "Default"), ("1", "Medium")]


def test_divvyd_sets_the_time_slice_again_after_a_driver_reload(box, machine, nvidia_smi):
    def levels():
        return re.findall(r"Timeslice\s+(\w+)", nvidia_smi("compute-policy", "-l").stdout)
    uuid = machine.status()["cards"][1]["uuid"]
    box.divvy.configure(f"cards: {{{uuid}: {{pool: queue, mode: shared, timeslice: long}}}}\n")
    box.divvy.start(env={"PATH": f"{pathlib.Path(nvidia_smi('-L').args[0]).parent}:{machine.env['PATH']}"})
    harness.until(lambda: box.divvy.json("gpus")["cards"][1]["shared"]["timeslice"] == "long", "it is read back")
    assert levels() == ["Default", "Long"]
    machine.sim("reload", "--kill")
    harness.until(lambda: levels() == ["Default", "Long"], "it is set again")
    box.divvy.run("mode", "1", "whole")
    harness.until(lambda: levels() == ["Default", "Default"], "it is reset")
