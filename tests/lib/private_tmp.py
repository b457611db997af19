"""private_tmp.py - gives a program another /tmp, as PrivateTmp= does, in which the test's own files stay visible."""

import pathlib

import harness

SCRIPT = """tmp=$1
while shift; [ "$1" != -- ]; do mkdir -p "$tmp${1#/tmp}"; mount --rbind "$1" "$tmp${1#/tmp}"; done
shift; mount --rbind "$tmp" /tmp; exec "$@"
"""


def private_tmp(box, name):
    """Makes the directory `name` in the box, and returns the words before a command that sees it as /tmp."""
    directory = box.folder / name
    directory.mkdir()
    directory.chmod(0o1777)
    tmp = pathlib.Path("/tmp")
    kept = {
        tmp / path.relative_to(tmp).parts[0]
        for path in (box.folder, harness.SOURCE, harness.BUILD)
        if path.is_relative_to(tmp)
    }
    return ["unshare", "--mount", "sh", "-ec", SCRIPT, "sh", str(directory), *map(str, kept), "--"]
