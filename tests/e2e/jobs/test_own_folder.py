"""A submitted script that looks for what lies beside it."""
import pytest

LOOKS = """#!/bin/bash
#DIVVY --time 5m
#SBATCH --job-name=looks
cd "$(dirname "$0")" || exit 1
cat beside
echo "$0 ${BASH_SOURCE[0]} $PWD $*"
no-such-program
"""


@pytest.fixture
def here(box):
    folder = box.folder / "work"
    (folder / "scripts").mkdir(parents=True)
    (folder / "scripts/beside").write_text("found\n")
    (folder / "scripts/go.sh").write_text(LOOKS)  # without the right to be executed
    box.machine.up("a100-80gb:1")
    box.divvy.start()
    return folder


def output(box, job, state="failed"):
    ended = box.divvy.wait(job)
    assert ended["state"] == state, ended
    return (box.folder / "work/out").read_text()


def test_it_runs_from_its_file(box, here):
    job = box.divvy.submit("-o", here / "out", "scripts/go.sh", "a", "b c", cwd=here)
    script = here / "scripts/go.sh"
    assert output(box, job) == (f"found\n{script} {script} {here}/scripts a b c\n"
                                f"{script}: line 7: no-such-program: command not found\n")


def test_from_another_folder_and_in_an_array(box, here):
    job = box.divvy.submit("-o", here / "out", "-a", "3", "--chdir", "/", "./scripts/go.sh", cwd=here)
    assert output(box, job).startswith(f"found\n{here}/scripts/go.sh ")


def test_a_python_script_imports_what_lies_beside_it(box, here):
    (here / "scripts/model.py").write_text("layers = 12\n")
    (here / "scripts/train.py").write_text("#!/usr/bin/python3 -B\nimport model, sys\nprint(model.layers, sys.argv[1])\n")
    job = box.divvy.submit("-o", here / "out", "scripts/train.py", "x", cwd=here)
    assert output(box, job, "completed") == "12 x\n"


@pytest.mark.parametrize("changed", [LOOKS.replace("beside", "BESIDE"), None])
def test_the_submitted_text_runs_when_the_file_has_changed(box, here, changed):
    job = box.divvy.submit("-H", "-o", here / "out", "scripts/go.sh", cwd=here)
    script = here / "scripts/go.sh"
    if changed:
        script.write_text(changed)
    else:
        script.unlink()
    box.divvy.run("release", str(job))
    said = output(box, job)
    assert f"{script} was changed or removed after it was submitted." in box.divvy.notes(job) and "divvy: " not in said
    assert "cat: beside: No such file" in said and "BESIDE" not in said


def test_an_edit_does_not_reach_a_script_that_runs(box, here):
    """A shell reads on while it runs: what asks for no name of its own runs from memory."""
    script = here / "scripts/plain.sh"
    script.write_text(f"#!/bin/bash\ntouch {here}/up\nuntil [ -e {here}/go ]; do sleep 0.02; done\necho as submitted\n")
    job = box.divvy.submit("-o", here / "out", "scripts/plain.sh", cwd=here)
    box.divvy.wait_state(job, "running")
    with open(script, "r+", encoding="utf-8") as file:
        file.write("#" * len(script.read_text()))
    (here / "go").touch()
    assert output(box, job, "completed") == "as submitted\n"
