"""A frozen job on a disk that loses power or is nearly full."""

import pytest

import host
import loop_disk
from git_projects import git, repository, write

pytestmark = host.needs("mounts")
SOURCES = {".gitignore": "*.out\n*.jpg\n", "train.sh": '. lib/model.sh; echo "$score"\n', "lib/model.sh": "score=0.5\n"}


@pytest.fixture
def disk():
    with loop_disk.mounted() as made:
        yield made


def test_an_accepted_job_runs_its_code_after_a_power_cut(disk, divvy):
    project = repository(disk.top / "net", SOURCES)
    write(project, {"lib/model.sh": "score=0.9\n"})
    disk.sync()
    job = divvy.submit("--freeze", "--hold", "--", "sh", "train.sh", cwd=project)
    disk.cut_power()
    assert (project / "lib/model.sh").read_text() == "score=0.9\n"
    assert git(project, "status", "--porcelain") == " M lib/model.sh\n"
    write(project, {"lib/model.sh": "score=0.1\n"})
    divvy.run("release", job)
    divvy.run("wait", job)
    assert divvy.run("logs", job).stdout == "0.9\n"


def test_a_job_sees_all_its_data_on_a_nearly_full_disk(disk, divvy, box):
    images = {f"data/{number:05}.jpg": "" for number in range(1000)}
    project = repository(disk.top / "net", {**SOURCES, **images, "data/labels.csv": ""})
    disk.fill(free_bytes=512 << 10)
    count = box.folder / "count"
    divvy.run("submit", "--freeze", "--wait", "--output", count, "--", "sh", "-c", "ls data/*.jpg | wc -l", cwd=project)
    assert count.read_text() == "1000\n"
