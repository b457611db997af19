"""SQL and calls that SQLite 3.34 has not: RHEL 9 and Debian 11 ship that one."""
import pathlib
import re

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
SOURCES = sorted([*ROOT.glob("src/**/*.[ch]"), *ROOT.glob("tests/unit/*.[ch]")])
SQL = re.compile(r"\b(SELECT|INSERT|UPDATE|DELETE|CREATE|ALTER|PRAGMA|VACUUM|REPLACE|CONFLICT)\b")
TOKEN = re.compile(r"""(?P<text>"(?:[^"\\\n]|\\.)*")|(?P<gap>\s+|/\*.*?\*/|//[^\n]*)"""
                   r"""|'(?:[^'\\\n]|\\.)*'|[^\s"'/]+|.""", re.S)

# What came later, and with which version.
NEWER = {
    "RETURNING (3.35)": r"\bRETURNING\b",
    "DO UPDATE without the columns that are in conflict (3.35)": r"\bON CONFLICT DO UPDATE\b",
    "two ON CONFLICT in one statement (3.35)": r"\bDO (?:NOTHING|UPDATE)\b[^;]*\bON CONFLICT\b",
    "DROP COLUMN (3.35)": r"\bDROP COLUMN\b",
    "MATERIALIZED (3.35)": r"\bMATERIALIZED\b",
    "mathematical functions (3.35)":
        r"\b(?:acosh?|asinh?|atan[2h]?|ceil|ceiling|cosh?|degrees|exp|floor|ln|log|log10|log2|mod|pi"
        r"|pow|power|radians|sign|sinh?|sqrt|tanh?|trunc)\s*\(",
    "STRICT tables (3.37)": r"\bSTRICT\b",
    "PRAGMA table_list (3.37)": r"\btable_list\b",
    "-> and ->> (3.38)": r"->",
    "format and unixepoch (3.38)": r"\b(?:format|unixepoch)\s*\(",
    "RIGHT and FULL JOIN (3.39)": r"\b(?:RIGHT|FULL)(?: OUTER)? JOIN\b",
    "DISTINCT FROM (3.39)": r"\bDISTINCT FROM\b",
    "functions of 3.41 and later":
        r"\b(?:concat|concat_ws|json_error_position|json_pretty|jsonb\w*|octet_length|string_agg"
        r"|timediff|unhex|unistr)\s*\(",
}
CALLS = re.compile(r"\bsqlite3_(?:autovacuum_pages|changes64|total_changes64|db_name|error_offset"
                   r"|value_encoding|vtab_(?:distinct|in|in_first|in_next|rhs_value)|is_interrupted"
                   r"|stmt_explain|[gs]et_clientdata|setlk_timeout|set_errmsg|db_status64)\b")


def statements(text):
    """What lies in quotes and speaks SQL; literals that the compiler joins are one."""
    joined = ""
    for token in [*TOKEN.finditer(text), None]:
        if token and token["text"]:
            joined += token["text"][1:-1]
        elif not token or not token["gap"]:
            if SQL.search(joined):
                yield joined
            joined = ""


def newer(text):
    found = [what for statement in statements(text) for what, pattern in NEWER.items()
             if re.search(pattern, statement)]
    return found + CALLS.findall(text)


def test_everything_is_known_to_sqlite_3_34():
    texts = {str(path.relative_to(ROOT)): path.read_text(errors="replace") for path in SOURCES}
    found = {path: newer(text) for path, text in texts.items() if "store/" in text}
    assert {path: what for path, what in found.items() if what} == {}


@pytest.mark.parametrize("text, what", [
    ('"INSERT INTO a VALUES (1)"\n    " RETURNING id"', ["RETURNING (3.35)"]),
    ('"CREATE TABLE a (b)" /* of b */ " STRICT"', ["STRICT tables (3.37)"]),
    ('"INSERT INTO a VALUES (1) ON CONFLICT DO NOTHING"', []),
    ('"INSERT INTO a VALUES (1) ON CONFLICT (b) DO UPDATE SET c = excluded.c"', []),
    ('"SELECT a->\'$.b\' FROM c"', ["-> and ->> (3.38)"]),
    ('"a -> b", "STRICT"', []),
])
def test_what_is_newer_is_seen(text, what):
    assert newer(text) == what
