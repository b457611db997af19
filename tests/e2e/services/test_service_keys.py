"""What other users get from a service: nothing without its keys, and never the values of its variables."""

import grp
import json
import os
import pathlib
import pwd
import re

import harness
import pytest
from git_projects import repository
from harness import PATIENCE, until
from services import Services, free_port, is_served

from host import needs

pytestmark = [pytest.mark.root, needs("other users")]
closes_ports = needs("supervised system calls")
OWNER, OPERATOR, STRANGER = (pwd.getpwnam(name).pw_uid for name in ("nobody", "daemon", "bin"))
KEY, TOKEN = "sk-0123456789abcdef", "hf_0123456789"
WAIT = "--wait", f"{PATIENCE:.0f}s"


class Site:
    """The stranger is in services.group, as a proxy's workers are."""

    def __init__(self, box, config=""):
        box.machine.up("a100-80gb:1")
        box.divvy.configure(
            f"cards: {{default: {{pool: queue, mode: auto}}}}\noperators: {grp.getgrgid(OPERATOR).gr_name}\n"
            f"services: {{users: [nobody], group: {grp.getgrgid(STRANGER).gr_name}}}\n{config}"
        )
        self.divvy, self.home, self.port = box.divvy.start(), box.folder / "home", free_port()
        self.home.mkdir()
        self.home.chmod(0o777)
        self.chat = Services(self.divvy).new(user=OWNER, cwd=self.home)
        self.keys = self.write_keys("keys", KEY)

    def write_keys(self, name, key):
        path = self.home / name
        path.write_text(f"anna {key}\n")
        path.chmod(0o600)
        os.chown(path, OWNER, -1)
        return str(path)

    def run(self, *words, user=OWNER, **more):
        return self.divvy.run(*words, user=user, cwd=self.home, **more)

    def apply(self, *words, check=True, **keys):
        file = self.chat.write(**{"slice": "1g.10gb", "log": str(self.home), "listen": self.port, **keys})
        return self.run("service", "apply", file, *words, check=check)

    def entrances(self):
        """Those at which the stranger is served without a key."""
        (replica,) = self.chat.wait_ready(1)
        addresses = {"endpoint": self.port, "port": replica["port"], "socket": self.chat.directory / "1.sock"}
        return {name for name, address in addresses.items() if is_served(address, STRANGER)}


@closes_ports
@pytest.mark.smoke
def test_keys_close_the_port_and_the_socket_until_they_are_removed(box):
    site = Site(box)
    assert "every local user can reach" in site.apply(*WAIT, tcp=True).stdout
    assert site.entrances() == {"endpoint", "port", "socket"}
    proxies = [site.run("service", "proxy", kind, "chat").stdout for kind in ("nginx", "haproxy")]
    assert all(f" 127.0.0.1:{site.port}" in config and ".sock" not in config for config in proxies)

    done = site.apply(*WAIT, tcp=True, keys=site.keys)
    assert site.entrances() == set() and is_served(site.port, STRANGER, key=KEY)
    assert is_served(site.chat.replicas()[0]["port"], OWNER)
    assert "can reach" not in done.stdout + done.stderr + site.chat.run("show").stdout

    assert "no longer needs an API key" in site.apply(*WAIT, tcp=True, keys="none").stderr
    assert site.entrances() == {"endpoint", "port", "socket"}


@closes_ports
@pytest.mark.slow
def test_an_undo_of_a_stalled_update_keeps_its_keys_and_their_endpoint(box):
    site = Site(box)
    site.run("service", "apply", site.chat.write(tcp=True, slice="1g.10gb", log=str(site.home)), *WAIT)
    site.apply(tcp=True, keys=site.keys, server=("--set", "loading"))
    assert not is_served(site.chat.directory / "1.sock", STRANGER)
    assert re.search(r"reach port \d+ of chat.1 without a key, until that replica", site.chat.run("show").stdout)
    site.chat.run("undo", *WAIT)
    assert site.entrances() == set() and is_served(site.port, STRANGER, key=KEY)


@pytest.mark.slow
def test_no_update_or_undo_drops_the_keys_or_brings_back_revoked_ones(box):
    site, new = Site(box), "sk-fedcba9876543210"
    site.apply(*WAIT, keys=site.keys)
    site.apply(*WAIT, keys=site.write_keys("new-keys", new), server=("--version", "two"))
    site.chat.run("undo", *WAIT)
    assert site.chat.get().json()["version"] != "two"
    assert [is_served(site.port, STRANGER, key=key) for key in ("", KEY, new)] == [False, False, True]
    site.apply(*WAIT)
    assert [is_served(site.port, STRANGER, key=key) for key in ("", KEY, new)] == [False, False, True]
    refused = site.run("service", "apply", site.chat.write(slice="1g.10gb"), check=False)
    assert refused.returncode and "--keys none" in refused.stderr


@closes_ports
@pytest.mark.slow
def test_setuid_programs_keep_working_and_the_open_port_is_reported(box):
    site = Site(box, "setuid: on\n")
    said = site.apply(tcp=True, keys=site.keys).stderr
    assert "can reach each replica's own port without a key" in said and "'setuid: on'" in said
    site.chat.run("show", *WAIT)
    assert site.entrances() == {"port"}
    assert "NoNewPrivs:\t0" in pathlib.Path(f"/proc/{site.chat.get().json()['pid']}/status").read_text()
    port = f"port {site.chat.replicas()[0]['port']} of chat.1 without a key"
    assert port in site.chat.run("show").stdout
    told = {user: " ".join(site.run("doctor", user=user, check=False).stdout.split()) for user in (OWNER, STRANGER)}
    assert port in told[OWNER] and "chat" not in told[STRANGER]


@pytest.mark.slow
@pytest.mark.parametrize("listens", [True, False])
def test_the_open_port_of_a_server_on_a_socket_is_reported(box, listens):
    site = Site(box, "setuid: on\n")
    launcher = f"""import os, socket, sys
internal = socket.create_server(("127.0.0.1", 0)) if {listens} else socket.socket()
internal.set_inheritable(True)
os.execvp(sys.argv[1], sys.argv[1:])"""
    site.apply(*WAIT, command=["/usr/bin/python3", "-c", launcher, *site.chat.command()], keys=site.keys)
    assert ("can reach the TCP ports of chat.1 without a key" in site.chat.run("show").stdout) == listens


@closes_ports
@pytest.mark.slow
def test_a_replica_is_closed_again_after_its_divvy_replica_was_killed(box):
    site = Site(box)
    site.apply(*WAIT, tcp=True, keys=site.keys)
    server, job = site.chat.get().json()["pid"], site.chat.replicas()[0]["job"]
    parent = re.search(r"PPid:\t(\d+)", pathlib.Path(f"/proc/{server}/status").read_text())[1]
    harness.run("kill", "-KILL", parent)
    until(lambda: not os.path.exists(f"/proc/{server}"), "the server has ended")
    site.chat.run("restart")
    site.chat.wait_replica(1, "ready", after_job=job)
    assert site.entrances() == set()


def test_a_key_file_is_refused_only_if_another_user_can_open_it(box):
    site, closed = Site(box), box.folder / "home/closed"
    (closed / "open").mkdir(parents=True)
    os.chown(closed, OWNER, -1)
    closed.chmod(0o700)
    (closed / "link").symlink_to(site.keys)
    hidden = site.write_keys("closed/open/keys", KEY)
    for path, mode, is_open in (hidden, 0o644, False), (site.keys, 0o640, False), (site.keys, 0o604, True):
        os.chmod(path, mode)
        read = harness.run(
            "setpriv", f"--reuid={STRANGER}", "--regid=54412", "--clear-groups", "cat", path, check=False
        )
        done = site.apply(replicas=0, keys=path, check=False)
        assert (KEY in read.stdout, done.returncode != 0, "chmod 600" in done.stderr) == (is_open,) * 3
    assert "chmod 600" in site.apply(replicas=0, keys=str(closed / "link"), check=False).stderr


@pytest.mark.slow
def test_keys_that_another_user_can_read_admit_nobody(box):
    site = Site(box)
    site.apply(*WAIT, keys=site.keys)
    os.chmod(site.keys, 0o644)
    until(lambda: not is_served(site.port, STRANGER, key=KEY), "the key is rejected")
    until(lambda: "chmod 600" in site.chat.run("show", check=False).stdout, "the owner is told what to do")
    os.chmod(site.keys, 0o600)
    until(lambda: is_served(site.port, STRANGER, key=KEY), "the key is accepted")


@needs("cgroup v2")
def test_start_says_that_a_port_in_docker_stays_open(box):
    harness.write_program(box.folder / "docker", "#!/bin/sh\nexit 1\n")  # no replica runs it
    box.divvy.daemon_env["PATH"] = f"{box.folder}:{box.machine.env['PATH']}"
    site = Site(box, "docker: on\n")
    for tcp, network in (True, "host"), (False, "host"), (True, "none"):
        docker = {"container": "image", "container_runtime": "docker", "container_arg": [f"--network={network}"]}
        said = site.apply(tcp=tcp, replicas=0, keys=site.keys, **docker).stderr
        assert ("can reach each replica's own port without a key" in said) == (tcp and network == "host")


@pytest.mark.parametrize("user", [OPERATOR, 0])
def test_anothers_apply_of_a_frozen_service_keeps_the_owners_code(box, user):
    site, file = Site(box), box.folder / "exported.yaml"
    repository(site.home, {"app.sh": "echo one\n", ".gitignore": "keys\n"})
    harness.run("chown", "-R", OWNER, site.home)
    site.apply(command=["sh", "app.sh", "{socket}"], replicas=0, freeze=True, chdir=str(site.home))
    spec = site.chat.view()["spec"]
    (site.home / "app.sh").write_text("echo two\n")
    file.write_text(site.run("service", "export", "chat", user=user).stdout + "sleep_after: 1h\n")
    assert "only its owner can make a new one" in site.run("service", "apply", file, user=user).stderr
    assert site.chat.view()["spec"] == {**spec, "sleep_after_us": 3_600_000_000}
    assert pathlib.Path(spec["job"]["freeze"], "tree/app.sh").read_text() == "echo one\n"


def test_an_operator_reads_no_variable_and_their_apply_keeps_them(box):
    site, file = Site(box), box.folder / "exported.yaml"
    env = {"HF_TOKEN": TOKEN, "ADDRESS": TOKEN + "@{port}"}
    site.apply(command=["true"], replicas=0, env=env, keys=site.keys)
    spec = site.chat.view()["spec"]
    for words in ("export", "chat"), ("export", "chat", "--json"), ("show", "chat", "--json"), ("list", "--json"):
        assert TOKEN not in site.run("service", *words, user=OPERATOR).stdout, words
        assert TOKEN in site.run("service", *words).stdout and TOKEN in site.divvy.run("service", *words).stdout

    exported = site.run("service", "export", "chat", user=OPERATOR).stdout
    for user, hours in (OPERATOR, 1), (OWNER, 2):
        file.write_text(f"{exported}sleep_after: {hours}h\n")
        done = site.run("service", "apply", file, "--json", user=user, env={"TZ": "Asia/Tokyo", "DO_NOT_TRACK": "1"})
        assert (TOKEN in done.stdout) == (user == OWNER) and json.loads(done.stdout)["version"] == 1
        assert site.chat.view()["spec"] == {**spec, "sleep_after_us": hours * 3_600_000_000}
        assert "looks like a key" not in done.stderr

    guess = exported.replace('HF_TOKEN: "(hidden)"', f"HF_TOKEN: {TOKEN}")
    for changed in exported.replace("[true]", "[env]"), exported.replace(site.keys, "none"), guess:
        file.write_text(changed)
        assert "only its owner can update it" in site.run("service", "apply", file, user=OPERATOR, check=False).stderr
    file.write_text(exported.replace("name: chat", "name: copy").replace(f"listen: {site.port}", "listen: 1999"))
    assert "is hidden" in site.run("service", "apply", file, user=OPERATOR, check=False).stderr
