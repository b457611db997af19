"""A frozen job gives the results of the unedited project in a shell. tests/long/programs/freeze runs this file."""
import os
import shutil

import pytest

from frozen_projects import project  # noqa: F401

BROKEN = "raise SystemExit('edited')\n"
PACKAGE = """[build-system]
requires = ["setuptools"]
build-backend = "setuptools.build_meta"
[project]
name = "net"
version = "1"
scripts = {train = "net.cli:main"}
"""
HYDRA = """import hydra
@hydra.main(version_base=None, config_path="conf", config_name="config")
def main(config):
    open("result", "w").write(f"{config.seed} {hydra.utils.call(config.model)}")
main()
"""
DISTRIBUTED = """import torch, torch.distributed as dist, model
dist.init_process_group("gloo")
total = torch.tensor(model.SIZE)
dist.all_reduce(total)
open(f"rank{dist.get_rank()}", "w").write(str(total.item()))
dist.destroy_process_group()
"""
TRAINING = {
    "train.py": """import pathlib, sys, torch, yaml, data, model
if __name__ == "__main__":
    seed, start_method = sys.argv[1].split("-")
    torch.manual_seed(int(seed))
    net = model.build()
    optimizer = torch.optim.SGD(net.parameters(), **yaml.safe_load(open("base.yaml")))
    batches = torch.utils.data.DataLoader(data.Points(), batch_size=8, shuffle=True, num_workers=1,
                                          persistent_workers=True, multiprocessing_context=start_method)
    out = pathlib.Path("runs", seed)
    out.mkdir(parents=True)
    for epoch in range(3):
        for x, y in batches:
            optimizer.zero_grad()
            torch.nn.functional.mse_loss(net(x), y).backward()
            optimizer.step()
        torch.save(net.state_dict(), out / "partial.pt")
        (out / "partial.pt").rename(out / f"{epoch}.pt")
        (out / f"{epoch - 2}.pt").unlink(missing_ok=True)
""",
    "model.py": """from torch import nn
def build():
    return nn.Sequential(nn.Linear(1, 16), nn.Tanh(), nn.Linear(16, 1))
""",
    "data.py": """import glob, torch
class Points(torch.utils.data.Dataset):
    paths = sorted(glob.glob("**/*.csv", recursive=True))
    def __len__(self):
        return len(self.paths)
    def __getitem__(self, index):
        x = torch.tensor([float(open(self.paths[index]).read())])
        return x, x.sin()
""",
    "base.yaml": "lr: 0.01\n",
}
# Prints a file and its size, overwrites it, and becomes a shell with an empty environment.
MUSL_PROGRAM = r"""#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>
int main(int argc, char **argv)
{
    char word[32];
    struct stat st;
    if (fscanf(fopen(argv[1], "r"), "%31s", word) != 1 || stat(argv[1], &st) < 0)
        return 1;
    dprintf(1, "%s %d ", word, (int)st.st_size);
    dprintf(open(argv[1], O_WRONLY | O_TRUNC), "written");
    return execve("/bin/sh", (char *[]){ "sh", "next.sh", NULL }, (char *[]){ NULL });
}
"""


@pytest.fixture(autouse=True)
def conda(divvy, box):
    """Puts the environment on the PATH, and lets Python cache its modules, as it does for users."""
    prefix = os.environ["DIVVY_TEST_CONDA"]
    env = divvy.machine.env
    env.pop("PYTHONDONTWRITEBYTECODE", None)
    env.update(PATH=f"{prefix}/bin:{env['PATH']}", HOME=str(box.folder), OMP_NUM_THREADS="1", GLOO_SOCKET_IFNAME="lo",
               UV_OFFLINE="1", PIP_NO_INDEX="1", CONDA_OFFLINE="1")


def in_shell(project, script):
    done = project.shell(script)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def take_results(project):
    runs = project.path / "runs"
    files = {str(path.relative_to(runs)): path.read_bytes() for path in runs.rglob("*") if path.is_file()}
    shutil.rmtree(runs)
    return files


@pytest.mark.parametrize("command", [
    "python train.py",
    "conda run --name base python train.py",
    'eval "$(conda shell.bash hook)"; conda activate base; python train.py',
    "uv run --quiet train.py",
    "zsh run.sh"])
def test_a_launcher_runs_the_submitted_code(project, command):
    project.commit({"train.py": "import model, removed; print(model.NAME)", "model.py": "NAME = 'submitted'", "removed.py": "",
                    "run.sh": "source ./env.sh; $PYTHON $(<base.yaml)", "env.sh": "PYTHON=python", "base.yaml": "train.py",
                    "pyproject.toml": '[project]\nname = "net"\nversion = "1"\n'})
    expected = in_shell(project, command)
    job = project.hold_script(command)
    project.write({"train.py": BROKEN, "model.py": "NAME = 'edited'", "run.sh": "false", "env.sh": "", "base.yaml": "-V"})
    in_shell(project, "rm removed.py; python -c 'import model'")
    assert project.finish(job) == expected and "submitted" in expected
    assert in_shell(project, "python -c 'import model; print(model.NAME)'") == "edited\n"


@pytest.mark.parametrize("installer, package", [("python -m pip", "src/net"), ("python -m pip", "net"), ("uv pip", "src/net")])
def test_an_editable_package_is_frozen(project, installer, package):
    project.commit({"pyproject.toml": PACKAGE, f"{package}/__init__.py": "", f"{package}/cli.py": "def main(): print('submitted')"})
    in_shell(project, "python -m venv --without-pip --system-site-packages ../venv; . ../venv/bin/activate; "
                      f"{installer} install --no-build-isolation -e .")
    command = "cd ..; venv/bin/train"
    job = project.hold_script(command)
    project.write({f"{package}/cli.py": "def main(): print('edited')"})
    assert [in_shell(project, command), project.finish(job), in_shell(project, command)] == ["edited\n", "submitted\n", "edited\n"]


def test_hydra_composes_and_records_the_submitted_settings(project):
    project.commit({"train.py": HYDRA, "model.py": "def build(width): return 2 * width",
                    "conf/config.yaml": "defaults: [_self_, {model: small}]\nseed: 1",
                    "conf/model/small.yaml": "{_target_: model.build, width: 1}",
                    "conf/model/wide.yaml": "{_target_: model.build, width: 8}"})
    command = "python train.py --multirun model=small,wide hydra.job.chdir=true hydra.sweep.dir=runs"
    in_shell(project, command)
    expected = take_results(project)
    job = project.hold_script(command)
    search = project.hold_script(command.replace("small,wide", "'glob(*)'"))
    project.write({"model.py": BROKEN, "conf/config.yaml": "seed: 2", "conf/model/small.yaml": "width: 3"})
    (project.path / "conf/model/wide.yaml").unlink()
    project.finish(job)
    assert take_results(project) == expected and expected["1/result"] == b"1 16"

    project.finish(search)  # listings omit removed settings, as they do without --freeze
    assert "1/result" not in take_results(project) and "conf/model/wide.yaml" in project.advice(search)


def test_every_rank_of_torchrun_is_frozen(project):
    project.commit({"train.py": DISTRIBUTED, "model.py": "SIZE = 21"})
    job = project.hold("--", "torchrun", "--standalone", "--local-addr=127.0.0.1", "--nproc-per-node=2", "train.py")
    project.write({"train.py": BROKEN, "model.py": "SIZE = 1"})
    project.finish(job)
    assert project.read("rank0") == project.read("rank1") == "42"


def test_an_edited_sweep_writes_the_checkpoints_of_the_unedited_code(project):
    runs = "1-fork", "2-spawn"
    project.commit(TRAINING)
    project.write({f"points/{n}.csv": str(n / 10) for n in range(32)})
    for run in runs:
        in_shell(project, f"python train.py {run}")
    expected = take_results(project)
    assert len(set(expected.values())) == 2 * len(runs)

    job = project.hold("--gpus", "1", "--param", f"run={','.join(runs)}", "--", "python", "train.py", "{run}")
    in_shell(project, "sed -i 's/Tanh/ReLU/; s/x.sin/x.cos/; s/0.01/0.02/; s/size=8/size=4/' *.py base.yaml; python train.py 1-fork")
    assert take_results(project)["1/2.pt"] != expected["1/2.pt"]
    project.finish(job)
    assert take_results(project) == expected


@pytest.mark.parametrize("name, seen", [("cat", "submitted 9"), ("tool", "edited 6")])
def test_a_program_that_is_linked_with_musl_follows_the_rules(project, name, seen):
    """The program's name decides whether it reads the copies."""
    project.commit({"base.yaml": "submitted", "next.sh": "cat base.yaml"})
    project.write({"../program.c": MUSL_PROGRAM})
    in_shell(project, f"musl-gcc -o ../{name} ../program.c")
    job = project.hold("--", f"../{name}", "base.yaml")
    project.write({"base.yaml": "edited", "next.sh": "false"})
    assert project.finish(job) == f"{seen} written"
    assert [path.read_text() for path in project.snapshot(job).glob("kept/**/*") if path.is_file()] == ["edited"]
