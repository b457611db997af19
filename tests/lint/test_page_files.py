"""The web page's size and translations. tests/peers runs the page in a browser.

The files of src/cmd/web/ui/ are built into divvy-web; its option --files serves them from the source tree.
The browser's tests leave screenshots in build/check/screenshots/. Look at them: no test compares pixels.
"""
import json
import re
import runpy

import yaml

from source_tree import ROOT

UI = ROOT / "src/cmd/web/ui"
ENGLISH, CHINESE = (json.loads((UI / f"words/{language}.json").read_text()) for language in ("en", "zh"))
SCRIPTS = "\n".join(path.read_text() for path in UI.rglob("*.js"))


def test_the_page_is_under_157_kb():
    served = runpy.run_path(str(UI.parent / "embed-assets"))["compacted"]
    assert sum(len(served(path)) for path in UI.rglob("*") if path.is_file()) < 157_000


def test_no_template_literal_spans_lines():
    """embed-assets would change its text."""
    assert [line for line in SCRIPTS.splitlines() if line.count("`") % 2] == []


def test_no_script_parses_markup():
    assert re.findall(r"innerHTML|outerHTML|insertAdjacentHTML|document\.write|DOMParser", SCRIPTS) == []


def test_both_languages_have_the_same_keys_and_values():
    def values(words):
        return {key: set(re.findall(r"{(\w+)}", text)) - {"s"} for key, text in words.items()}
    assert values(CHINESE) == values(ENGLISH)


def test_chinese_has_no_english_sentence():
    prose = {key: re.sub(r"{\w+}|divvy web|--[a-z-]+", "", text) for key, text in CHINESE.items()}
    assert [key for key, text in prose.items() if re.search("[a-z]{2,} [a-z]{2,}", text)] == []


def test_every_key_in_a_script_has_words():
    used = set(re.findall(r"\bt\('([^']+)'", SCRIPTS))
    assert len(used) > 100 and used - set(ENGLISH) == set()


def test_every_state_of_the_api_has_words():
    text = (ROOT / "docs/openapi.yaml").read_text()
    schemas = yaml.load(text, getattr(yaml, "CSafeLoader", yaml.SafeLoader))["components"]["schemas"]
    wanted = {f"state.{state}" for state in {*schemas["State"]["enum"], "waiting", "held", "paused"} - {"pending"}}
    wanted |= {f"health.{state}" for state in schemas["HealthState"]["enum"] + schemas["Card"]["properties"]["health"]["enum"]}
    assert wanted - set(ENGLISH) == set(), "add these to src/cmd/web/ui/words/*.json"
