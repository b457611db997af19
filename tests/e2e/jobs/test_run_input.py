"""The input of `divvy run` is that of the same command in a shell."""

import harness
import pytest
from terminal import Terminal


@pytest.mark.parametrize("command", ["divvy run --", "srun"])
def test_a_closed_stream_is_none_of_divvys_own_files(box, divvy, command):
    env = {**divvy.env, "PATH": f"{harness.PROGRAMS}/srun:{divvy.env['PATH']}"}
    read = harness.run("sh", "-c", f"{command} cat <&-", env=env, cwd=box.folder, check=False)
    assert read.returncode == 1 and "Bad file descriptor" in read.stderr
    written = harness.run("sh", "-c", f"{command} /bin/echo lost >&-", env=env, cwd=box.folder, check=False)
    assert written.returncode == 1 and "Bad file descriptor" in written.stderr


def test_a_run_in_the_background_leaves_the_keyboard_to_the_shell(box, divvy):
    log = box.folder / "log"
    log.touch()
    script = (
        f"cd {box.folder}; divvy run --cpus 1 -- sh -c 'test -t 0 && echo reading; exec cat' >log & "
        "until [ -e typed ]; do sleep 0.02; done; read line; echo shell:$line; fg"
    )
    terminal = Terminal(divvy, "-mc", script, program=("bash",))
    harness.until(lambda: log.read_text() == "reading\n", "the job reads a terminal")
    terminal.type("one\n")
    terminal.until("one")
    (box.folder / "typed").touch()
    terminal.until("shell:one")
    terminal.type("two\n\x04")
    assert terminal.end() == 0
    assert log.read_text() == "reading\ntwo\n"
