"""--freeze with the CUDA shim, job steps, other servers, other users and other installations."""

import pytest

import harness
import shim_jobs
from frozen_projects import Project, project  # noqa: F401
from host import require
from installation import install
from separate_servers import Servers

pytestmark = pytest.mark.slow
SUBMITTED, EDITED = {"train.sh": "echo submitted"}, {"train.sh": "echo edited"}
TRAIN = "--", "sh", "train.sh"
NOBODY = 65534


def project_of(divvy, box):
    made = Project(divvy, box.folder.resolve() / "my net")
    made.commit(SUBMITTED)
    return made


def start_installed(box):
    """Returns the library of an installation whose path has a space."""
    prefix = install(box.folder / "my tools")
    box.divvy.programs, box.divvy.client = prefix / "sbin", prefix / "bin/divvy"
    box.machine.up("rtx4090")
    box.divvy.start()
    return next(prefix.rglob("libdivvy-freeze.so"))


def refusal(project):
    done = project.divvy.run("submit", "--freeze", *TRAIN, cwd=project.path, check=False)
    assert done.returncode == 2
    return done.stderr


@pytest.mark.unsanitized
def test_the_cuda_shim_limits_a_frozen_job(box):
    project = project_of(shim_jobs.serve(box), box)
    project.write({"train.sh": "divvy-probe --json --mem 5G >seen && ! divvy-probe --quiet --mem 7G"})
    job = project.hold("--gpu-mem", "6G", "--gpu-compute", "0.5", *TRAIN)
    project.write(EDITED)
    assert "CUDA_ERROR_OUT_OF_MEMORY" in project.finish(job)
    assert shim_jobs.total_seen(project.read("seen")) == 6 * shim_jobs.GIB


def test_the_steps_of_srun_are_frozen(project):
    project.commit({**SUBMITTED, "job.sbatch": "#!/bin/sh\n#SBATCH --ntasks=2\n#SBATCH --overcommit\n"
                                               "srun sh train.sh\nsrun -n1 --export=NONE /bin/sh train.sh\n"})
    job = project.hold("job.sbatch")
    project.write(EDITED)
    assert project.finish(job) == "submitted\n" * 3


def test_a_job_on_another_server_is_frozen_and_keeps_its_snapshot(box):
    with Servers(box) as lab:
        lab.add("gpu01")
        lab.add("gpu02")
        project = project_of(lab["gpu01"], box)
        job = lab.submit("--freeze", "--hold", *TRAIN, hosts="gpu01", cwd=project.path)
        snapshot = project.snapshot(1)

        def remove(snapshot):
            return harness.run("sh", snapshot / "remove", env={**lab["gpu02"].env, **lab.env}, check=False).stderr

        project.write(EDITED)
        assert "a job on gpu01 needs it" in remove(snapshot)
        assert project.finish(1) == "submitted\n"

        gate = lab["gpu01"].submit("--hold", "--", "true")
        for options in (), ("--freeze",):
            lab.run("submit", "--again", job, "-d", f"afterok:gpu01:{gate}", *options)
        project.write({"train.sh": "false"})
        for rerun in 3, 4:
            assert "a job on gpu01 needs it" in remove(project.snapshot(rerun))
        lab["gpu01"].run("release", gate)
        assert [project.finish(rerun) for rerun in (3, 4)] == ["submitted\n", "edited\n"]
        assert remove(snapshot) == "" and not snapshot.exists()


def test_a_daemon_of_root_freezes_the_private_project_of_a_user(box):
    require("other users")
    start_installed(box)
    project = project_of(box.divvy, box)
    project.write({"train.sh": "cat base.yaml; echo written >base.yaml", "base.yaml": "submitted"})
    project.shell(f"chown -R {NOBODY}:{NOBODY} .; chmod -R go= .")
    job = project.hold(*TRAIN, user=NOBODY, umask=0o077, env={"HOME": str(project.path)})
    project.write({**EDITED, "base.yaml": "edited"})
    box.divvy.run("release", job)
    assert "/kept" in project.advice(job)
    assert "commit" not in box.divvy.notes(job), "git can read the project, which has not moved on"
    assert box.divvy.run("logs", job, user=NOBODY).stdout == "submitted"
    assert {path.lstat().st_uid for path in project.path.rglob("*")} == {NOBODY}


def test_an_installation_with_a_space_runs_no_job_without_its_library(box):
    library = start_installed(box)
    project = project_of(box.divvy, box)
    job = project.hold(*TRAIN)
    project.write(EDITED)
    away = library.rename(box.folder / "away")
    assert f"cannot load {library}" in refusal(project)
    box.divvy.run("release", job)
    harness.until(lambda: library.name in box.divvy.run("why", job).stdout, "the job waits for the library")
    away.rename(library)
    assert project.finish(job) == "submitted\n"


def test_a_space_in_the_paths_of_both_installation_and_queue_is_refused(box):
    box.divvy.root = box.folder / "my queue"
    box.divvy.root.mkdir()
    start_installed(box)
    assert "without spaces" in refusal(project_of(box.divvy, box))


def test_a_slurm_cluster_refuses_it(box):
    box.divvy.configure("cluster: slurm\n")
    box.machine.env["PATH"] = str(box.folder)  # without the host's Slurm
    project = project_of(box.divvy, box)
    assert "does not work on a Slurm cluster" in refusal(project)
    assert not (project.path / ".divvy-snapshots").exists()


def test_a_changed_job_keeps_its_snapshot(divvy, box):
    project = project_of(divvy, box)
    job = project.hold(*TRAIN)
    divvy.run("change", job, "--time", "1h")
    listed, = divvy.ask("GET", "/v1/jobs?details=true")[1]["jobs"]
    assert listed["freeze"] == str(project.snapshot(job))
