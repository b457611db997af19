"""Provokes messages, runs the commands that they suggest, and checks the outcome; see tests/lib/shell_sessions.py."""
import pytest

import shell_sessions

MARKS = {"slow": pytest.mark.slow, "root": pytest.mark.root}


@pytest.mark.parametrize("session", [pytest.param(one, id=one.name, marks=[MARKS[mark] for mark in one.marks])
                                     for one in shell_sessions.read()])
def test_session(box, session):
    shell_sessions.run(session, box)
