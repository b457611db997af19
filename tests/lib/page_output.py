"""page_output.py - compares what a command printed with the output that a page of the manual shows."""

import re

MASKS = {
    r"\S*…": " … ",  # a table cuts its last column in the middle of a word
    r"\b(MIG-|GPU-)?[-0-9a-f]{36}": "UUID",  # before durations, because a group such as 950d looks like one
    r"\b((Mon|Tue|Wed|Thu|Fri|Sat|Sun) (\d+ \w+ \d{4} )?)?\d\d:\d\d\b": "TIME",
    r"\b(\d+[dhms])+\b": "DURATION",
    r"(\bpid\s+|^port +|127\.0\.0\.1:|anna \()\d+": r"\1ID",
    r"^divvyd +\S+,": "divvyd VERSION,",
    r"^isolation .*(\n +.*)*": "isolation OF-THE-HOST",
    r"^(chat\.\d .*@)\d +\d+": r"\1 ID",  # replicas start in any order
    r"^(alone|MIG|time-sliced|MPS)( +[-\d]\S*){7}$": r"\1 FIGURES",
    r"(?<=%) +\d+\.\d\d ": " GPU-HOURS ",
    r"\S+ s per measurement": "DURATION per measurement",
}


def masked(text: str) -> str:
    for pattern, replacement in MASKS.items():
        text = re.sub(pattern, replacement, text, flags=re.MULTILINE)
    return " ".join(text.split())


def matches(shown: str, printed: str) -> bool:
    return bool(re.fullmatch(".*".join(re.escape(part.strip()) for part in masked(shown).split("…")), masked(printed)))
