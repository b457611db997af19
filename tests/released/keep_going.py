"""A pytest plugin for a release's own end-to-end tests: a test continues after a failed check.

Otherwise the first reworded message in a test would hide everything that follows it.

Each `assert` is checked separately, and so is each operand of `assert a and b` and each element of
`assert (a, b) == (c, d)`. A statement that only calls something, such as a wait, may fail too. A
failure is identified by its site: "120" for line 120 of the test file, "120.2" for the second part
of the assertion on that line, "120/24" for line 24 of a function that the test calls on line 120.
Sites are stable because a release's files never change.

Failures and skips are appended to the file that DIVVY_FAILURES names, one JSON object per line.
"""
import ast
import builtins
import contextlib
import json
import os
import time
import traceback

import pytest
from _pytest.assertion import rewrite

import harness

MAX_ERRORS = 4  # per test, not counting assertions: each may have been a wait that timed out
PATIENCE = float(os.environ.get("DIVVY_TEST_PATIENCE") or harness.PATIENCE)
current = {"test": None, "errors": 0}


def record(kind, site, text):
    with open(os.environ["DIVVY_FAILURES"], "a") as out:
        out.write(json.dumps({"test": current["test"], "kind": kind, "site": site, "text": text[:6000]}) + "\n")


@contextlib.contextmanager
def keep_going(kind, site):
    try:
        yield
    except (Exception, pytest.fail.Exception) as error:
        current["errors"] += kind == "call"
        if current["errors"] > MAX_ERRORS:
            raise
        frames = [frame for frame in traceback.extract_stack() if os.path.basename(frame.filename).startswith("test_")]
        if len(frames) > 1:
            site = f"{frames[0].lineno}/{site}"
        record(kind, site, f"{type(error).__name__}: {error}")


def parts(test):
    """Splits a condition into conditions that must all hold."""
    if isinstance(test, ast.BoolOp) and isinstance(test.op, ast.And):
        return [part for value in test.values for part in parts(value)]
    if isinstance(test, ast.Compare) and len(test.ops) == 1 and isinstance(test.ops[0], ast.Eq):
        sides = [test.left, test.comparators[0]]
        if all(isinstance(side, (ast.Tuple, ast.List)) for side in sides):
            left, right = sides[0].elts, sides[1].elts
            if len(left) == len(right) > 0 and not any(isinstance(e, ast.Starred) for e in left + right):
                return [ast.copy_location(ast.Compare(a, [ast.Eq()], [b]), test) for a, b in zip(left, right)]
    return [test]


def guarded(statement, kind, site):
    call = ast.Call(ast.Name("keep_going", ast.Load()), [ast.Constant(kind), ast.Constant(site)], [])
    return ast.fix_missing_locations(ast.copy_location(ast.With([ast.withitem(call)], [statement]), statement))


class Guard(ast.NodeTransformer):
    """Wraps the checks of a test module in keep_going()."""

    in_test = False

    def visit_FunctionDef(self, node):
        outer, self.in_test = self.in_test, node.name.startswith("test_")
        self.generic_visit(node)
        self.in_test = outer
        return node

    def visit_With(self, node):
        expects_error = any("raises" in ast.dump(item) or "suppress" in ast.dump(item) for item in node.items)
        return node if expects_error else self.generic_visit(node)

    def visit_Try(self, node):
        return node if node.handlers else self.generic_visit(node)

    def visit_While(self, node):
        return node  # a failed assertion may be the only way out of the loop

    def visit_Assert(self, node):
        split = parts(node.test)
        return [guarded(ast.copy_location(ast.Assert(part, None if len(split) > 1 else node.msg), node), "assert",
                        f"{node.lineno}.{number}" if len(split) > 1 else str(node.lineno))
                for number, part in enumerate(split, 1)]

    def visit_Expr(self, node):
        return guarded(node, "call", str(node.lineno)) if self.in_test and isinstance(node.value, ast.Call) else node


def until(true, what, patience=harness.PATIENCE, every=0.02):
    """harness.until(), but polls less often over time: here many waits are expected to time out."""
    patience = PATIENCE if patience == harness.PATIENCE else patience
    start = time.monotonic()
    while not (value := true()):
        waited = time.monotonic() - start
        if waited > patience:
            raise harness.Failed(f"not within {patience:g} s: {what}")
        time.sleep(max(every, min(waited / 10, 1)))
    return value


def pytest_configure():
    # pytest has no public hook for the syntax tree of a test module.
    original = rewrite.rewrite_asserts

    def rewrite_asserts(tree, source, path=None, config=None):
        original(Guard().visit(tree) if os.path.basename(path).startswith("test_") else tree, source, path, config)
    rewrite.rewrite_asserts = rewrite_asserts
    builtins.keep_going = keep_going
    harness.until = until


def pytest_runtest_logstart(nodeid):
    current.update(test=nodeid, errors=0)
    record("start", None, "")


def pytest_runtest_logreport(report):
    if report.skipped:
        record("skip", None, str(report.longrepr[2] if isinstance(report.longrepr, tuple) else report.longrepr))


def pytest_collectreport(report):
    current["test"] = report.nodeid
    pytest_runtest_logreport(report)


def pytest_exception_interact(node, call):
    """Records an error that ended a test. Its site is the outermost line in the test file, or 0."""
    lines = [frame.lineno for frame in traceback.extract_tb(call.excinfo.tb) if frame.filename == str(node.path)]
    current["test"] = node.nodeid
    record("stop", str(lines[0] if lines else 0), f"{call.excinfo.typename}: {call.excinfo.value}")
