"""scripts/long-stages selects the stages whose inputs have changed, and each stage names real inputs."""

import re
import shutil

import pytest

import harness

STAGES = sorted((harness.SOURCE / "tests/long").iterdir())


@pytest.mark.parametrize("stage", STAGES, ids=lambda stage: stage.name)
def test_a_stage_names_its_inputs_and_its_time(stage):
    inputs = " ".join(re.findall(r"^# Inputs: (.*)", stage.read_text(), re.MULTILINE)).split()
    assert inputs and [path for path in inputs if not (harness.SOURCE / path).exists()] == []
    assert re.search(r"^# Minutes: \d+$", stage.read_text(), re.MULTILINE)


def test_only_the_stages_with_changed_inputs_are_selected(tmp_path):
    def write(name, text=""):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)

    def git(*words):
        harness.run("git", "-c", "user.name=test", "-c", "user.email=test@example.org", *words, cwd=tmp_path)

    def selected(*since):
        return [line.split()[::2] for line in harness.run(script, *since).stdout.splitlines()]

    write("tests/long/first", "# Inputs: src/a\n# Inputs: src/b\n# Minutes: 5\n")
    write("tests/long/second", "# Inputs: src/c\n# Minutes: 40\n")
    write("src/b/old.c")
    (tmp_path / "scripts").mkdir()
    script = shutil.copy(harness.SOURCE / "scripts/long-stages", tmp_path / "scripts")
    git("init")
    git("add", ".")
    git("commit", "-m", "start")
    assert selected("HEAD") == []
    write("src/b/old.c", "changed")
    assert selected("HEAD") == [["first", "5"]]
    git("commit", "-am", "change")
    write("src/c/new.c")
    assert selected("HEAD") == [["second", "40"]]
    assert selected("HEAD~") == selected() == [["first", "5"], ["second", "40"]]
    assert "is not a commit" in harness.run(script, "mian", check=False).stderr


def test_the_scripts_of_the_virtual_machine_define_each_function_once():
    """tests/vm/guest sources them all, so a second definition would break another stage."""
    scripts = "".join(path.read_text() for path in (harness.SOURCE / "tests/vm").glob("guest*"))
    names = re.findall(r"^(\w+)\(\)", scripts, re.MULTILINE)
    assert names and {name for name in names if names.count(name) > 1} == set()
