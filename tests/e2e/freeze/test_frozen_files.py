"""Which version of a file the programs of a frozen job get, and what their writes do."""
import re
import shutil

import pytest

from frozen_projects import project  # noqa: F401

pytestmark = pytest.mark.slow
READS = {
    "cat a.yaml": "submitted",
    'echo "$(<a.yaml)"': "submitted",
    "sh -c 'read x <a.yaml; echo $x'": "submitted",
    "cd conf; cat ../a.yaml": "submitted",
    'ln -s "$PWD" ../alias; cat ../alias/a.yaml': "submitted",
    "cat link.yaml; rm link.yaml": "submitted",
    "ln -s a.yaml later; cat later": "submitted",
    "env -i /bin/cat a.yaml": "submitted",
    "LD_PRELOAD=libm.so.6 bash -c 'grep -q libm /proc/$$/maps && cat a.yaml'": "submitted",
    """python3 -c 'import os; os.environ.clear(); os.system("cat a.yaml")'""": "submitted",
    """python3 -c 'import subprocess; subprocess.run(["cat", "a.yaml"], env={})'""": "submitted",
    """python3 -c 'import os; os.waitpid(os.posix_spawnp("cat", ["cat", "a.yaml"], {}), 0)'""": "submitted",
    "sed '' a.yaml": "edited",
    "git -c 'alias.mine=!cat a.yaml' mine": "edited",
}
WRITES = [
    "echo written >{}",
    "sed -i s/edited/written/ {}",
    "echo written >new; mv new {}",
    "echo written >new; cp new {}",
    "rm {0}; ! cat {0} 2>/dev/null; echo written | tee {0} >/dev/null",
    "ln -s {} another-name; echo written >another-name",
    """python3 -c 'text = open("{0}").read(); open("{0}", "w").write(text.replace("submitted", "written"))'""",
    "../yq -i s/edited/written/ {}",
]


def test_python_shells_and_cat_read_the_copies(project):
    project.commit({"a.yaml": "submitted\n", "conf/b.yaml": ""})
    (project.path / "link.yaml").symlink_to("a.yaml")
    job = project.hold_script("".join(f"({command})\n" for command in READS))
    project.write({"a.yaml": "edited\n"})
    assert dict(zip(READS, project.finish(job).splitlines())) == READS
    assert re.search("current version.*: a.yaml\n", project.advice(job))


def test_a_write_reaches_the_project_and_keeps_the_later_edit(project):
    names = [f"{n}.yaml" for n in range(len(WRITES))]
    project.commit({**dict.fromkeys(names, "submitted\n"), "../yq": f'#!{shutil.which("busybox")} sh\nsed "$@"\n'})
    (project.path / "../yq").chmod(0o755)
    job = project.hold_script("".join(f"{write.format(name)}; cat {name}\n" for write, name in zip(WRITES, names)))
    project.write(dict.fromkeys(names, "edited\n"))
    later = project.hold_script("cat ?.yaml")

    assert project.finish(job) == project.shell("cat ?.yaml").stdout == "written\n" * len(names)
    kept = project.snapshot(job) / "kept"
    assert {path.name: path.read_text() for path in kept.iterdir()} == {f"1-{name}": "edited\n" for name in names}
    assert f"are kept in {kept}" in project.advice(job)
    assert f"{kept}/1-0.yaml" in project.remove(job).stderr and kept.exists()
    assert project.finish(later) == "edited\n" * len(names)


def test_simultaneous_writes_keep_only_the_edit(project):
    project.commit({"a.yaml": "submitted"})
    job = project.hold_script("for n in {1..20}; do echo $n >a.yaml & done; wait")
    project.write({"a.yaml": "edited" * 50000})
    project.finish(job)
    assert {path.read_text() for path in project.snapshot(job).glob("kept/*")} == {"edited" * 50000}


def test_a_write_fails_if_the_edit_cannot_be_kept(project):
    project.commit({"a.yaml": "submitted"})
    job = project.hold_script("echo written >a.yaml || true")
    project.write({"a.yaml": "edited"})
    (project.snapshot(job) / "kept").touch()
    assert "a.yaml: Not a directory" in project.finish(job)
    assert project.read("a.yaml") == "edited" and "could not write" in project.advice(job)


def test_a_snapshot_with_an_unfrozen_file_is_not_shared(project):
    project.commit({"a.yaml": "submitted"})
    first = project.hold_script(": >>a.yaml; cat a.yaml")
    assert project.finish(first) == "submitted" and "no longer frozen: a.yaml" in project.divvy.notes(first)
    second = project.hold_script("cat a.yaml")
    project.write({"a.yaml": "edited"})
    assert project.finish(second) == "submitted"


def test_renaming_a_directory_is_a_write_to_its_files(project):
    project.commit({"conf/deep/a.yaml": "submitted\n", "other/b.yaml": "submitted\n"})
    job = project.hold_script("mkdir -p new/deep; echo written >new/deep/a.yaml; mv conf old; mv new conf; rm -r old\n"
                              "touch log; mv log other; ! rmdir other 2>/dev/null; cat conf/deep/a.yaml other/b.yaml")
    project.write({"conf/deep/a.yaml": "edited", "other/b.yaml": "edited"})
    assert project.finish(job) == "written\nsubmitted\n"
    assert (project.snapshot(job) / "kept/1-a.yaml").read_text() == "edited"


def test_locks_and_descriptors_of_unchanged_files_work_as_in_a_shell(project):
    project.commit({"a.yaml": "old\n", "train.sh": 'exec 8<"$0" 9<a.yaml; flock 8; flock 9\n'
                    'for file in "$0" a.yaml; do flock -n $file true || echo locked; done; echo new >>a.yaml; cat <&9'})
    assert project.finish(project.hold("--", "bash", "train.sh")) == "locked\nlocked\nold\nnew\n"


def test_an_edit_with_the_same_size_and_time_is_frozen_and_kept(project):
    project.commit({"a.yaml": "1", "b.yaml": "2"})
    job = project.hold_script("cat a.yaml; rm a.yaml")
    project.shell("touch -r a.yaml b.yaml; cp -p b.yaml a.yaml")
    assert project.finish(job) == "1" and (project.snapshot(job) / "kept/1-a.yaml").read_text() == "2"


def test_removed_files_are_still_listed_and_imported(project):
    project.commit({"net/__init__.py": "", "net/deep/layer.py": "print('layer')", "conf/a.py": "", "conf/b.yaml": "b\n",
                    "train.py": "import net.deep.layer, os, shutil\nprint(*sorted(os.listdir('conf')))\n"
                                "shutil.rmtree('conf')\nprint(os.path.exists('conf'))\n"})
    job = project.hold_script("echo conf/*; cat conf/b.yaml; python3 train.py")
    project.shell("git rm -rq net conf train.py; mkdir conf")
    assert project.finish(job) == "conf/a.py\nb\nlayer\na.py\nFalse\n"
    assert not (project.path / "train.py").exists()


@pytest.mark.parametrize("tracked", [{}, {"runs/2/config.yaml": ""}])
def test_renaming_a_checkpoint_does_not_make_a_rotation_delete_another(project, tracked):
    project.commit({"rotate.py": "import os, shutil\nfor run in sorted(os.listdir('runs'))[:-2]: shutil.rmtree('runs/' + run)",
                    **tracked})
    project.write({f"runs/{run}/{name}": "saved" for run in "12" for name in ("model.pt", "convert.py", "code/__init__.py")})
    job = project.hold_script("python3 rotate.py; echo runs/*; [ ! -e runs/2 ]; mkdir -p runs/2/logs")
    project.shell("mv runs/2 runs/2-best")
    assert project.finish(job) == "runs/1 runs/2-best\n" and project.read("runs/1/model.pt") == "saved"


def test_a_removed_checkpoint_is_not_counted_by_its_settings(project):
    project.commit(dict.fromkeys(("1.yaml", "1.pt", "2.yaml", "2.pt"), "saved"))
    job = project.hold_script('all=(*.yaml); for old in "${all[@]::${#all[@]}-1}"; do rm "${old%yaml}pt"; done')
    project.shell("rm 2.*")
    project.finish(job)
    assert project.read("1.pt") == "saved" and "2.yaml" in project.advice(job)


def test_searches_find_what_they_find_in_a_shell(project):
    search = ("find . -name '*.yaml' -o -name '*.jpg' | sort; tar c --exclude .git --exclude '*.out' . | tar t | sort\n"
              "python3 -c 'import pathlib; print(sorted(pathlib.Path().rglob(\"*.yaml\")))'")
    project.commit({"a.yaml": "", "ignored/1.jpg": ""})
    project.write({"data/data.yaml": "", "data/cats/2.jpg": ""})
    expected = project.shell(search).stdout
    assert "2.jpg" in expected and project.finish(project.hold_script(search)) == expected


def test_settings_among_results_are_not_frozen(project):
    settings = "model/config.json", "trials/new.yaml", "top.yaml", "conf/new.yaml"
    project.commit({"conf/base.yaml": "", "conf/words.txt": "", "evaluate.sh": f"cat {' '.join(settings)}"})
    project.write({**dict.fromkeys(settings, "submitted "), "model/weights.bin": "", "trials/README.md": ""})
    job = project.hold("--", "sh", "evaluate.sh")
    project.write(dict.fromkeys(settings, "current "))
    assert project.finish(job) == "current current submitted submitted "


def test_a_program_with_address_sanitizer_starts(project):
    project.commit({"a.c": '#include <stdio.h>\nint main(void) { puts("ran"); }\n'})
    job = project.hold_script("gcc -fsanitize=address a.c -o ../a; ASAN_OPTIONS=detect_leaks=0 ../a")
    assert project.finish(job) == "ran\n"
