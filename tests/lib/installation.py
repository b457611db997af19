"""installation.py - installs the build under test in a directory of the test."""
import json
import os
import shutil

import harness


def introspect(name):
    return json.loads((harness.BUILD / f"meson-info/{name}.json").read_text())


def install(prefix):
    """Copies the files that `meson install` puts in a private prefix, except for large optional ones."""
    configured, = (option["value"] for option in introspect("intro-buildoptions") if option["name"] == "prefix")
    original = introspect("meson-info")["directories"]
    for source, target in introspect("intro-installed").items():
        tree, copy = ("build", harness.BUILD) if source.startswith(original["build"] + "/") else ("source", harness.SOURCE)
        source = copy / os.path.relpath(source, original[tree])
        if source.suffix in (".service", ".slice"):
            target = f"{configured}/share/divvy/systemd/{source.name}"
        if source.is_file() and target.startswith(f"{configured}/") and "kubernetes" not in source.parts:
            target = prefix / os.path.relpath(target, configured)
            target.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(source, target)
    return prefix
