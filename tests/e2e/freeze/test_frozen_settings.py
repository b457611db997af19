"""Which settings --freeze copies, and what the submission says about the others."""

import re

import pytest

from frozen_projects import project  # noqa: F401
from git_projects import git, repository

KEEP_THE_BEST = """import json, os, sys
score, record = float(sys.argv[1]), "results/conformer/best.json"
os.makedirs("results/conformer", exist_ok=True)
if not os.path.exists(record) or score > json.load(open(record)):
    open("best.pt", "w").write(sys.argv[1])
    json.dump(score, open(record, "w"))
"""
# Whether each file is frozen.
TRACKED = {
    "conf/base.yaml": True,
    "configs/a.json": True,
    "tools/run.sh": True,
    "deep/ds_config2.json": True,
    "deep/configuration.json": True,
    "conformer/best.json": False,
    "confusion.json": False,
    "notes/README.md": False,
}
UNTRACKED = {
    "params.yaml": True,
    "train.cfg.json": True,
    "conf/new.yaml": True,
    "tools/new.toml": True,
    "new/code.py": True,
    "new/beside_new_code.yaml": False,
    "conf/group/new.yaml": False,
    "notes/scores.yaml": False,
    "results/fid_by_cfg.json": False,
    "state/counter.ini": False,
    "confidence.json": False,
}


def test_a_job_reads_the_score_that_a_job_of_another_snapshot_has_recorded(project):
    project.commit({"train.py": KEEP_THE_BEST})
    project.shell("python3 train.py 0.5")
    better = project.hold("--", "python3", "train.py", "0.9")
    project.write({"idea.sh": ""})
    worse = project.hold("--", "python3", "train.py", "0.6")
    assert project.snapshot(better) != project.snapshot(worse)
    for job in better, worse:
        project.finish(job)
    assert project.read("best.pt") == "0.9"


@pytest.mark.slow
def test_an_untracked_setting_is_frozen_only_at_the_top_or_beside_tracked_source(project):
    frozen = {**TRACKED, **UNTRACKED, "data/scores.yaml": False}
    project.commit(dict.fromkeys(TRACKED, ""))
    git(project.path, "submodule", "add", repository(project.path.with_name("data"), {"a.csv": ""}))
    project.write(dict.fromkeys(frozen, "submitted\n"))
    project.shell("touch -d '1 hour ago' new/code.py")
    job = project.hold("--", "cat", *frozen)
    project.write(dict.fromkeys(frozen, "current\n"))
    seen = [line for line in project.finish(job).splitlines() if not line.startswith("divvy:")]
    assert {name: version == "submitted" for name, version in zip(frozen, seen)} == frozen


@pytest.mark.slow
def test_the_submission_names_each_setting_that_stays_unfrozen(divvy, project):
    def named(*words):
        said = divvy.run("submit", "--freeze", "--begin", "now+1d", *words, cwd=project.path).stderr
        return re.findall(r"(\S+) is not frozen", said)

    project.commit({"train.sh": "", "conf/a.yaml": ""})
    project.write(dict.fromkeys(("new/1.yaml", "new/b.yaml", "new/c.yaml", "myconfig.json"), ""))
    sweep = "--param", "c=conf/a,new/b", "--param", "seed=1,2", "--", "sh", "train.sh", "{c}.yaml"
    assert named(*sweep, "--also=myconfig.json") == ["myconfig.json", "new/b.yaml"]
    assert named("--", "cat", "new/c.yaml") == named("--again", 5) == ["new/c.yaml"]
    assert named("--again", 5, "--", "cat", "new/b.yaml") == ["new/b.yaml"]
    assert named("--again", 1, "--", "cat", "{c}.yaml", "new/{seed}.yaml") == ["new/1.yaml"]
    git(project.path, "add", "new/c.yaml")
    assert named(*sweep) == []
