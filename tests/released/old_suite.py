"""old_suite.py [--failed | --report] COMMIT [FILE...] - runs a release's tests/e2e against the current build.

FILE is a name such as test_api. The release's tree, the logs and the results are kept in
build/long/released-e2e-COMMIT. Tests with an unexplained failure are repeated once, alone,
because the releases' tests have timeouts that a busy machine exceeds. A test that is unchanged in
HEAD, as are the modules of tests/lib that it imports, runs only with scripts/check.

  --failed   only repeat those tests
  --report   run nothing, and evaluate the results of the last run

tests/released/COMMIT/e2e.yaml must explain every failure, and every skip that tests/skip-reasons
does not always allow. Each of its entries has:

  class     wording, added (a new key, column, subcommand or option), corrected (the release's
            result was wrong) or internals (the test depends on something that was not released)
  cause     what differs, and why that breaks no released interface
  sites     the checks that fail, by file; keep_going.py explains how they are numbered
  replace   [FILE, OLD, NEW]: changes a text in the test, where a failure would hide what follows
  skips     regular expressions for the start of the reasons
"""
import argparse
import collections
import concurrent.futures
import functools
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys

import yaml

import changed_tests

HERE = pathlib.Path(__file__).resolve().parent
SOURCE = HERE.parents[1]
BUILD = pathlib.Path(os.environ.get("DIVVY_BUILD") or SOURCE / "build/check-gcc").resolve()
CLASSES = ("wording", "added", "corrected", "internals")
WORKERS = 4 * len(os.sched_getaffinity(0))  # the tests mostly wait


class Suite:
    def __init__(self, commit):
        self.commit = commit
        self.dir = SOURCE / f"build/long/released-e2e-{commit}"
        self.tree, self.results = self.dir / "tree", self.dir / "results"
        self.listed, self.replacements = {}, []
        self.skips = re.findall(r"^always +(.+)$", (SOURCE / "tests/skip-reasons").read_text(), re.MULTILINE)
        for group in yaml.safe_load((HERE / commit / "e2e.yaml").read_text()) or []:
            assert group["class"] in CLASSES and group["cause"], group
            self.listed.update({(name, site): group["class"]
                                for name, sites in group.get("sites", {}).items() for site in sites.split()})
            self.replacements += group.get("replace", [])
            self.skips += group.get("skips", [])

    def prepare(self):
        """Unpacks the release, and makes a build directory with the current programs and test libraries."""
        shutil.rmtree(self.tree, ignore_errors=True)
        helpers = self.tree / "build/tests/e2e"
        helpers.mkdir(parents=True)
        self.results.mkdir(exist_ok=True)
        archive = subprocess.run(["git", "-C", SOURCE, "archive", self.commit], check=True, stdout=subprocess.PIPE)
        subprocess.run(["tar", "-x", "-C", self.tree], input=archive.stdout, check=True)
        for name, old, new in self.replacements:
            path = self.tree / "tests" / self.file(name)
            assert old in path.read_text() and "\n" not in old + new, (name, old)
            path.write_text(path.read_text().replace(old, new))
        for entry in BUILD.iterdir():
            if entry.name == "divvy-build-data":  # the release's public_copy.py changes the links in it
                shutil.copytree(entry, self.tree / "build" / entry.name, symlinks=True)
            elif entry.name != "tests":
                (self.tree / "build" / entry.name).symlink_to(entry)
        for entry in (BUILD / "tests/e2e").iterdir():
            (helpers / entry.name).symlink_to(entry)
        shutil.copy(HERE / "keep_going.py", self.tree / "tests")

    def file(self, name):
        """Returns the path of a module, relative to tests/."""
        tests = self.tree / "tests"
        return next(path for part in ("e2e/**", "lib", ".") for path in tests.glob(f"{part}/{name}.py")).relative_to(tests)

    def names(self):
        files = sorted((self.tree / "tests/e2e").rglob("test_*.py"), key=lambda path: -path.stat().st_size)
        return [path.stem for path in files]

    def versions(self, file):
        """Returns the text of a file below tests/ in the release and in HEAD."""
        return [subprocess.run(["git", "-C", SOURCE, "show", f"{commit}:tests/{file}"], capture_output=True).stdout
                for commit in (self.commit, "HEAD")]

    @functools.cached_property
    def changed_libraries(self):
        """The modules of tests/lib that HEAD has changed, and those that import them."""
        texts = {path.stem: self.versions(f"lib/{path.name}") for path in (self.tree / "tests/lib").glob("*.py")}
        found, more = set(), {name for name, both in texts.items() if changed_tests.redefines(*both)}
        while more:
            found |= more
            more = {name for name, (ours, _) in texts.items() if changed_tests.imports(ours) & more} - found
        return found

    def own_tests(self, name):
        """Returns the tests of a file that HEAD has changed or removed, or all if it has changed their library."""
        ours, theirs = self.versions(self.file(name))
        if changed_tests.imports(ours) & self.changed_libraries:
            theirs = ""
        text = (self.tree / "tests" / self.file(name)).read_text()  # `replace` renames the tests of a removed rule
        return [f"{self.file(name)}::{test}" for test in changed_tests.changed(ours, theirs) if f"def {test}(" in text]

    def records(self, name):
        path = self.results / f"{name}.json"
        return [json.loads(line) for line in path.read_text().splitlines()] if path.exists() else []

    def unlisted(self, name):
        return [r for r in self.records(name) if r["site"] and (name, r["site"]) not in self.listed]

    def run(self, name, only_failed):
        """Runs one file in its own process, and replaces the records of the tests that it ran."""
        failed = {r["test"] for r in self.unlisted(name)}
        if only_failed and self.records(name) and all("::" in test for test in failed):
            records = self.records(name)
            tests = [r["test"] for r in records if r["kind"] == "start" and r["test"] in failed]
            kept = [r for r in records if r["test"] not in failed]
        else:
            tests, kept = self.own_tests(name), []
        if not tests:
            (self.results / f"{name}.json").touch()
            return
        if only_failed:
            print(f"repeating {' '.join(tests)}", flush=True)
        new = self.results / f"{name}.new"
        new.write_text("".join(json.dumps(r) + "\n" for r in kept))
        env = {**os.environ, "DIVVY_BUILD": str(self.tree / "build"), "DIVVY_FAILURES": str(new)}
        with open(self.results / f"{name}.log", "w") as log:
            status = subprocess.run(
                ["timeout", "--kill-after=30", "3600", sys.executable, "-m", "pytest", "-p", "keep_going", "-vv",
                 "-p", "no:cacheprovider", "--tb=short", *tests],
                cwd=self.tree / "tests", env=env, stdin=subprocess.DEVNULL, stdout=log, stderr=log).returncode
        # 4 is a module that was skipped or cannot be imported, and then that is recorded.
        if status not in (0, 1, 4) or len(new.read_text().splitlines()) == len(kept):
            with open(new, "a") as out:
                print(json.dumps({"test": name, "kind": "stop", "site": "pytest", "text": f"status {status}"}), file=out)
        new.replace(new.with_suffix(".json"))

    def report(self, names):
        """Prints the unlisted failures and a summary. Returns whether the suite passed."""
        counts, failed = collections.Counter(), set()
        for name in names:
            records = self.records(name)
            if not (self.results / f"{name}.json").exists():
                print(f"NOT RUN {name}")
                counts["unlisted"] += 1
            for r in records:
                if r["kind"] == "skip":
                    allowed = any(re.match(reason, r["text"].removeprefix("Skipped: ")) for reason in self.skips)
                    print(f"{'skip' if allowed else 'FAIL: skip'} {r['test']}: {r['text']}")
                    counts["unlisted"] += not allowed
                elif r["site"]:
                    failed.add((name, r["site"]))
            for r in self.unlisted(name):
                print(f"FAIL {name} {r['site']} in {r['test'].partition('::')[2]}: {r['text'][:300]}")
            counts.update(r["kind"] for r in records)
            counts["different"] += len({r["test"] for r in records if r["site"]})
        counts.update(self.listed.get(site, "unlisted") for site in failed)
        for name, site in sorted(self.listed.keys() - failed):
            if name in names:
                print(f"note: {name} {site} is listed but did not fail")
        print(f"{self.commit}: {counts['start']} tests, {counts['skip']} skipped, {counts['different']} with differences, "
              f"{counts['stop']} ended early, {len(self.replacements)} texts replaced; failed checks: "
              + ", ".join(f"{counts[kind]} {kind}" for kind in (*CLASSES, "unlisted")))
        return counts["unlisted"] == 0 and (counts["start"] > 0 or not any(map(self.own_tests, names)))


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--failed", action="store_true")
    parser.add_argument("--report", action="store_true")
    parser.add_argument("commit")
    parser.add_argument("files", nargs="*")
    options = parser.parse_args()
    suite = Suite(options.commit)
    if not options.report:
        suite.prepare()
    names = options.files or suite.names()
    if not options.report:
        for only_failed in [True] if options.failed else [False, True]:
            with concurrent.futures.ThreadPoolExecutor(1 if only_failed else WORKERS) as pool:
                list(pool.map(suite.run, names, [only_failed] * len(names)))
    return 0 if suite.report(names) else 1


if __name__ == "__main__":
    sys.exit(main())
