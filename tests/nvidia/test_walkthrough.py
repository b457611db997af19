"""Follows docs/admin/walkthrough.md from its first block to its last, with the page's own commands."""

import re

import pytest

import harness
import host
from page_output import matches
from reference_server import Server

PAGE = (harness.SOURCE / "docs/admin/walkthrough.md").read_text()
COLUMNS = 100
# tests/long/vm/machine installs the package, and has systemd.
STAND_INS = {
    "apt": "",
    "systemctl": '[ "$*" = "enable --now divvyd" ] || exit 3\nsetsid divvyd >>/var/log/divvyd.log 2>&1 &',
}
BUILD_SCRIPTS = "mkdir scripts && ln -s /bin/true scripts/prepare && ln -s /bin/true scripts/package"
RESOURCES = "node: {cpus: 28, memory: 256G}\n"  # of the server whose output the page shows
JOB_ID = re.compile(r"(?<=#)\d\b|(?<=divvy-)\d\b|(?<=why )\d\b|^\d(?=   anna)", re.MULTILINE)
PROFILES = {"1g.10gb", "1g.10gb+me", "1g.20gb", "2g.20gb", "3g.40gb", "4g.40gb", "7g.80gb"}


def section(number):
    return PAGE.split(f"\n## {number}. ")[1].split("\n## ")[0]


def blocks(number):
    """The language and the text of each block in that step."""
    return re.findall(r"^```(\w+)\n(.*?)^```$", section(number), re.MULTILINE | re.DOTALL)


def assert_lists_profiles(shown, printed):
    """535 lists none while MIG is off. Divvy then marks those of its model file with *, in another order."""
    printed = printed.replace("*", "")
    assert set(re.findall(r"\dg\.\d+gb\S*", printed)) == PROFILES, printed
    if printed.startswith("A100"):  # the page's GPU
        assert [row for row in shown.splitlines() if not matches(f"…\n{row}\n…", printed)] == [], printed


class Reader:
    def __init__(self, server):
        self.server = server
        self.config = server.folder / "root/etc/divvy/divvy.yaml"

    def follow(self, number, user="", earlier_jobs=0):
        for language, text in blocks(number):
            if language == "sh":
                self.server.shell(f"set -e\n{text}", user, timeout=10 * harness.PATIENCE)  # verify --all
            elif language == "yaml":
                key = text.partition(":")[0]
                self.config.write_text(re.sub(rf"(?m)^{key}:.*\n", "", self.config.read_text()) + text + RESOURCES)
            elif language == "python":
                (self.server.folder / "home" / user / "train.py").write_text(text)
            else:
                numbered = JOB_ID.sub(lambda found: str(int(found[0]) + earlier_jobs), text)
                for step in re.split(r"^\$ ", numbered, flags=re.MULTILINE)[1:]:
                    self.expect(*step.split("\n", 1), user)

    def type(self, command, user):
        home = self.server.folder / "home" / user
        login = ["setpriv", f"--reuid={user}", "--regid=users", "--init-groups"] if user else []
        printed = harness.on_terminal(
            ["/usr/bin/env", *self.server.enter, *login, "sh", "-c", f"cd && {command}"],
            {**self.server.env, "HOME": str(home), "NO_COLOR": "1"},
            columns=COLUMNS,
        )
        return re.sub(r".*\r", "", printed).replace(str(home), "/home/anna")

    def expect(self, command, shown, user):
        harness.until(self.is_settled, "the submitted jobs have started", every=0.2)
        printed = self.type(command, user)
        if command.startswith("divvy profiles"):
            assert_lists_profiles(shown, printed)
            return
        assert matches(shown, printed), f"$ {command}\n{printed}\nThe page has:\n{shown}"

    def is_settled(self):
        return all(job["state"] == "running" or job["name"] == "extra" for job in self.server.divvy("queue")["jobs"])


def is_whole(gpu):
    return not (gpu["mig_current"] or gpu["mig_pending"] or gpu["gpu_instances"])


@pytest.mark.parametrize("model", ["a100-80gb", "h100-80gb-sxm"])
def test_the_walkthrough_runs_as_written(box, model):
    host.require("other users", "device filter", "device nodes")
    with Server(box, f"{model}:2") as server:
        for program, script in STAND_INS.items():
            server.install(program, script)
        server.add_users("anna")
        server.shell(BUILD_SCRIPTS)
        reader = Reader(server)

        reader.follow(1)
        assert [one for one in server.divvy("doctor")["findings"] if one["severity"] != "note"] == []
        assert blocks(2) == []
        reader.follow(3)
        assert all(map(is_whole, server.cards())), "the test restores the GPUs"

        earlier_jobs = len(server.divvy("queue", "--all")["jobs"])
        server.install("python3", "exec divvy-probe --json --mem 6G --seconds 600")
        reader.follow(4, "anna", earlier_jobs)
        for job, instance in enumerate(sorted(server.cards()[0]["gpu_instances"], key=lambda one: -one["start"]), 1):
            uuid = instance["compute_instances"][0]["uuid"]
            harness.until(lambda: uuid in server.shell(f"divvy logs {earlier_jobs + job}", "anna").stdout, "its slice")
        assert (len(server.pids_on(0)), server.pids_on(1)) == (2, [])
        server.shell("divvy cancel --mine", "anna")

        for command in re.findall(r"`(divvy [^`]+)`", section(5)):
            server.shell(command.replace("divvy top", "divvy top --once"))
        server.assert_sound()

        reader.follow(6)
        harness.until(lambda: all(map(is_whole, server.cards())), "the GPUs are whole", every=0.2)
