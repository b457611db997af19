"""A file in a legacy encoding is refused with its line and the remedy."""
import re

import pytest

import harness

FILES = {
    "divvyd --check --config": "max_time: 7d\n\n# {}\n",
    "divvy layout plan": "cards:\n- {{card: gpu0, mode: whole}}\n# {}\n",
    "divvy replay --gpus 1": "user,submitted,run\na,0,9\n{},0,9\n",
    "divvy submit": "#!/bin/sh\n\necho {}\n",
    "divvy submit --batch": "true\n\necho {}\n",
}


@pytest.mark.parametrize("encoding, word", [("gbk", "训练"), ("cp1252", "café")])
def test_the_line_is_named(box, divvy, encoding, word):
    path = box.folder / "input"
    for command, text in FILES.items():
        program, *arguments = command.split()
        path.write_bytes(text.format(word).encode(encoding))
        done = harness.run(harness.PROGRAMS / program, *arguments, path, env=divvy.env, check=False)
        assert done.returncode, command
        assert re.search(r"(input:|line )3\b.*save it as UTF-8", done.stderr), (command, done.stderr)


def test_a_script_with_a_c1_control_character_is_valid_utf8(box, divvy):
    script, output = box.folder / "job.sh", box.folder / "out"
    script.write_bytes("#!/bin/sh\necho 'a\u0080b'\n".encode())
    assert divvy.wait(divvy.submit("-o", output, script))["state"] == "completed"
    assert output.read_bytes() == b"a\xc2\x80b\n"
