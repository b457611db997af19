"""The `timeslice` setting, with a mock nvidia-smi. tests/peers runs the real one."""
import pytest

from harness import until

MOCK = """#!/bin/sh
cd "$(dirname "$0")" || exit 9
echo "$*" >> calls
while [ -e hang ]; do sleep 0.1; done
[ -e refuse ] && { echo "Failed to set timeslice for requested devices : Not Supported"; exit 3; }
case $4 in
--set-timeslice=*) [ -e ignore ] || echo "${4#*=}" > level;;
-l) set -- Default Short Medium Long; shift "$(cat level)"; echo "|   0   Timeslice       $1       |";;
esac
"""


class Host:
    def __init__(self, box):
        self.divvy, self.machine = box.divvy, box.machine
        self.mock = box.folder / "bin"
        self.mock.mkdir()
        (self.mock / "nvidia-smi").write_text(MOCK)
        (self.mock / "nvidia-smi").chmod(0o755)
        (self.mock / "calls").touch()
        self.forget()
        box.machine.up("a100-80gb:1")
        self.divvy.daemon_env = {"PATH": f"{self.mock}:{box.machine.env['PATH']}"}

    def configure(self, setting):
        self.divvy.configure(f"cards: {{default: {{pool: queue, mode: shared{setting}}}}}\n")
        return self.divvy

    def forget(self):
        (self.mock / "level").write_text("0\n")

    def shown(self):
        return (self.divvy.json("gpus")["cards"][0]["shared"] or {}).get("timeslice")

    def wait_level(self, level):
        until(lambda: self.divvy.ask("GET", "/v1/inventory?fresh=true")
              and (self.mock / "level").read_text().strip() == str(level), f"the time slice is {level}")

    def warnings(self):
        return [w["text"] for w in self.divvy.json("status")["warnings"] if w["code"] == "timeslice_failed"]


@pytest.fixture
def host(box):
    return Host(box)


def test_it_is_set_shown_restored_and_reset(host):
    divvy = host.configure(", timeslice: long").start()
    until(lambda: host.shown() == "long", "it is read back")
    host.forget()
    divvy.run("reload")
    host.wait_level(3)
    host.forget()
    host.machine.sim("reload", "--kill")
    host.wait_level(3)
    divvy.run("mode", "0", "whole")
    host.wait_level(0)
    assert not host.warnings()


def test_a_setting_removed_while_divvyd_is_down_is_reset_once(host):
    divvy = host.configure(", timeslice: short").start()
    host.wait_level(1)
    divvy.kill()
    host.configure("").start()
    host.wait_level(0)
    until(lambda: "the time slice of gpu0 is default" in divvy.said(), "it is read back")
    divvy.stop()
    calls = (host.mock / "calls").read_text()
    divvy.start().submit("--gpu-mem", "4G", "--", "divvy-probe", "--seconds", "0")
    assert divvy.wait(1)["state"] == "completed"
    assert (host.mock / "calls").read_text() == calls


@pytest.mark.parametrize("fault, why", [("refuse", "Not Supported"), ("ignore", "reported success, but it is default")])
@pytest.mark.slow
def test_a_failure_is_reported_and_does_not_block(host, fault, why):
    (host.mock / fault).touch()
    (host.mock / "hang").touch()
    divvy = host.configure(", timeslice: medium").start()
    until((host.mock / "calls").read_text, "nvidia-smi runs")
    assert not host.warnings()
    (host.mock / "hang").unlink()
    [warning] = until(host.warnings, "status warns")
    assert warning.startswith("cannot set the time slice of gpu0 to medium") and why in warning
    assert host.shown() is None
    host.configure("")
    divvy.run("reload")
    assert not host.warnings()
