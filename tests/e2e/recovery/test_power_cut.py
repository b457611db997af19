"""A power cut, as a disk sees it: what was not brought to it is not in the copy that is mounted afterwards."""
import contextlib
import json
import subprocess

import pytest

import host
import loop_disk
from supervisor import Attempt

pytestmark = host.needs("mounts")


@pytest.fixture(params=loop_disk.KINDS)
def disk(request):
    with loop_disk.mounted(request.param, mebibytes=320) as made:
        yield made


def test_start_and_end_are_on_the_disk_when_they_count(disk):
    """The job copies the disk as its first deed: that it has started is there by then."""
    top = disk.top / "a"
    top.mkdir()
    top.chmod(0o755)
    attempt = Attempt(top)
    disk.sync()
    begun, ended = disk.folder / "begun", disk.folder / "ended"
    begun.touch()
    begun.chmod(0o666)
    attempt.write("cp", "--sparse=always", str(disk.image), str(begun), job={"output": "/dev/null"})
    attempt.dir.rename(attempt.jobs / ".new-7.1")  # as divvyd makes it
    (attempt.jobs / ".new-7.1").rename(attempt.dir)
    assert attempt.start().finish()["kind"] == "exited"
    subprocess.run(["cp", "--sparse=always", disk.image, ended], check=True)
    found = disk.after_cut(begun)
    assert json.loads((found / "jobs/7.1/started").read_text())["supervisor"]["pid"] == attempt.process.pid
    assert not (found / "jobs/7.1/exit").exists()
    found = disk.after_cut(ended)
    assert json.loads((found / "jobs/7.1/exit").read_text())["job"]["kind"] == "exited"


@pytest.mark.slow
def test_an_acknowledged_submission_survives_a_power_cut(disk, box, machine):
    divvy, state = box.divvy, box.divvy.root / "var/lib/divvy"
    (disk.top / "a").mkdir(mode=0o755)
    state.mkdir(parents=True)
    disk.sync()

    @contextlib.contextmanager
    def serving(directory):
        subprocess.run(["mount", "--bind", directory, state], check=True)
        try:
            yield divvy.start()
        finally:
            divvy.end()
            subprocess.run(["umount", state], check=True)

    with serving(disk.top / "a"):
        jobs = [divvy.submit("--hold", "--output", "/dev/null", "--", "true") for _ in range(3)]
        subprocess.run(["cp", "--sparse=always", disk.image, disk.folder / "cut"], check=True)
    with serving(disk.after_cut(disk.folder / "cut")):
        assert [divvy.show(job)["state"] for job in jobs] == ["pending"] * 3
