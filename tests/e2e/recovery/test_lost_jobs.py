"""A lost job says why, and leaves no process behind."""
import json
import os
import re
import signal

import pytest

import harness
import host


def start(divvy, **more):
    """Runs a job whose shell has a child. Gives the job, its supervisor and that child."""
    folder = divvy.root.parent / "work"
    folder.mkdir()
    folder.chmod(0o777)
    out = folder / "out"
    job = divvy.submit("-o", out, "--", "sh", "-c", "sleep 600 & echo $!; wait", **more)
    child = harness.until(lambda: out.exists() and out.read_text().strip(), "the job runs")
    started = json.loads((divvy.root / f"var/lib/divvy/jobs/{job}.1/started").read_text())
    return job, started["supervisor"]["pid"], child


@pytest.mark.parametrize("how, kind", [(signal.SIGKILL, "lost"), (signal.SIGTERM, "interrupted")])
def test_the_cause_is_in_the_reason_and_the_log(divvy, how, kind):
    job, supervisor, _ = start(divvy)
    os.kill(supervisor, how)
    ended = divvy.wait(job)
    cause = ended["exit"]["text"]
    assert (ended["state"], ended["exit"]["kind"]) == ("lost", kind)
    assert cause and cause in ended["reason"]
    assert len(re.findall(rf"job {job} of \S+: lost after .*{re.escape(cause)}", divvy.said())) == 1
    assert divvy.run("queue", "--all").stdout.count(cause) == 1


@pytest.mark.root
def test_another_users_processes_are_killed_in_a_container(box, machine):
    if host.has("cgroups"):
        host.require("mounts")
        box.divvy.under += ["unshare", "--mount", "sh", "-c", 'umount -l /sys/fs/cgroup && exec "$@"', "sh"]
    box.divvy.under += host.without("sys_ptrace", "sys_admin", "cap_38")  # CAP_PERFMON; each lets root read `environ`
    job, supervisor, child = start(box.divvy.start(), user=65534)
    os.kill(supervisor, signal.SIGKILL)
    assert box.divvy.wait(job)["state"] == "lost"
    harness.until(lambda: not harness.lives(child), "its process is killed")
