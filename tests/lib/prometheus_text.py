"""prometheus_text.py - scrapes and parses divvyd's Prometheus metrics."""
import re

import harness

ROW = re.compile(r'^([A-Za-z_0-9]+)(?:\{(.*)\})? (\S+)$')
LABEL = re.compile(r'(\w+)="((?:[^"\\]|\\.)*)"')


def scrape(divvy, path="/metrics"):
    """{name: [(labels, value)]}"""
    connection = harness.Api(divvy.root / "run/divvy/divvyd.sock")
    connection.request("GET", path)
    answer = connection.getresponse()
    page = answer.read().decode()
    connection.close()
    assert answer.status == 200, page
    assert answer.getheader("Content-Type") == "text/plain; version=0.0.4; charset=utf-8"
    families = {}
    for line in page.splitlines():
        if not line.startswith("#"):
            name, labels, value = ROW.match(line).groups()
            families.setdefault(name, []).append((dict(LABEL.findall(labels or "")), float(value)))
    return families


def value(families, name, **labels):
    """The one row that has these labels."""
    found = [v for has, v in families.get(name, ()) if labels.items() <= has.items()]
    assert len(found) == 1, (name, labels, families.get(name))
    return found[0]
