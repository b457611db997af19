"""Today's divvy with a divvyd of 0.6 that has not been restarted after the upgrade."""

import os
import pathlib

OLD = pathlib.Path(os.environ["DIVVY_RELEASED"]).resolve() / "src"


def test_a_job_sees_no_bookkeeping_and_env_all_is_refused_clearly(box):
    divvy = box.divvy
    box.machine.up("a100-80gb")
    divvy.programs = OLD
    divvy.start()
    lines = [f"--env all,DATASET={name} --output {name} -- env\n" for name in ("cifar", "svhn")]
    (box.folder / "jobs.txt").write_text("".join(lines))
    divvy.run("submit", "--batch", "jobs.txt")
    job = divvy.submit("--env", "all,DATASET=mnist", "--output", "mnist", "--", "env")
    divvy.run("wait", 1, 2, job)
    for name in "cifar", "svhn", "mnist":
        seen = (box.folder / name).read_text()
        assert f"DATASET={name}" in seen and "DIVVY_OWN_VARIABLES" not in seen
    assert "too old" in divvy.run("submit", "--again", job, "--env", "all", check=False).stderr
    divvy.run("submit", "--wait", "--again", job, "--env", "none,all")
