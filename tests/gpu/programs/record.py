"""record.py KIND FILE - repeats a step of steps.py until FILE.end exists, and adds each result to FILE."""

import os
import sys

from steps import KINDS

kind, path = sys.argv[1:]
step = KINDS[kind]()
with open(path, "w", buffering=1) as results:
    while not os.path.exists(f"{path}.end"):
        print(repr(step()), file=results)
