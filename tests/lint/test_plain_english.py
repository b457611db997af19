"""Sentences for users are in modern plain English.

Many who use Divvy learnt English at school. Some habits made its messages hard to read:
"'x' is no card" for "is not a card", "starts anew" for "starts again", "who runs" for
"running jobs". Those that can be found without understanding a sentence are refused here,
in every string of the source.
"""
import pathlib
import re

import pytest

SOURCE = pathlib.Path(__file__).resolve().parents[2] / "src"
HABITS = {
    r"(?<!there )(?<!There )\b(?:is|are|was|were|be) no (?!longer\b)": "is not a …",
    r"\banew\b": "again, or from the beginning",
    r"\bone too many\b|\bargument too many\b": "unexpected argument …",
    r"\b(?:behind|stands before) --(?: |$)": "after --",
    r"\bwould do\b": "fits",
    r"\bgoes? there first\b": "is ahead of it there",
    r"\b(?:who|those that) runs?\b": "running jobs",
    r"\bas wished\b|\ba wish\b": "as in the file",
    r"\btold no\b|\btells no\b": "gave no …",
}
# These texts are also in JSON, under `reason` or in what `divvy why` says of a job, where
# scripts may look for them: they stay as they were released.
RELEASED = {
    "cmd/slurm/srun/main.c": "this is no job of Divvy",
    "core/messages/released_texts.c": "would do",
}
TOKEN = re.compile(r'//[^\n]*|/\*.*?\*/|\'(?:\\.|[^\'\\])+\'|((?:"(?:\\.|[^"\\\n])*"\s*)+)', re.DOTALL)


def strings(text: str) -> "list[str]":
    """The strings of a C file; those that the compiler joins are one."""
    found = [match[1] for match in TOKEN.finditer(text) if match[1]]
    return ["".join(re.findall(r'"((?:\\.|[^"\\])*)"', one)) for one in found]


def habits(text: str) -> "list[str]":
    return [f"{one!r}: write {better!r}" for one in strings(text)
            for habit, better in HABITS.items() if re.search(habit, one)]


def test_strings_are_in_plain_english() -> None:
    files = [file for file in SOURCE.rglob("*.[ch]")
             if str(file.relative_to(SOURCE)) not in RELEASED]
    assert len(files) > 300
    assert [f"{file}: {one}" for file in files for one in habits(file.read_text())] == []


@pytest.mark.parametrize("name", RELEASED)
def test_only_files_with_released_texts_are_left_out(name: str) -> None:
    assert any(RELEASED[name] in one for one in strings((SOURCE / name).read_text()))


def test_a_habit_is_found_across_lines() -> None:
    assert habits('f("\'%s\' is "\n  "no card"); /* is no comment */') == \
        ["\"'%s' is no card\": write 'is not a …'"]
    assert habits('f("there is no card; it is no longer here", \'"\', "is")') == []
