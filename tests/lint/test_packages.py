"""Whatever `meson install` installs is in a package, for Debian and for RHEL."""
import fnmatch
import json
import re

import pytest

from source_tree import BUILD, ROOT

# Folders below the prefix, and how Debian's lists and the spec file write them. The first match counts.
FOLDERS = {
    r".*/sysusers\.d": ("usr/lib/sysusers.d", "%{_sysusersdir}"),
    ".*/systemd(/system)?": ("lib/systemd/system", "%{_unitdir}"),
    "bin": ("usr/bin", "%{_bindir}"),
    "sbin": ("usr/sbin", "%{_sbindir}"),
    "libexec": ("usr/libexec", "%{_libexecdir}"),
    r"lib(64|/\w+-linux-\w+)?": ("usr/lib/*", "%{_libdir}"),
    "include": ("usr/include", "%{_includedir}"),
    "share/man": ("usr/share/man", "%{_mandir}"),
    "share": ("usr/share", "%{_datadir}"),
    "etc": ("etc", "%{_sysconfdir}"),
}


def installed():
    """(folder, the rest of the path) of each file, in a build with the default prefix."""
    for path in json.loads((BUILD / "meson-info/intro-installed.json").read_text()).values():
        yield next((folder, match["rest"]) for folder in FOLDERS
                   if (match := re.fullmatch(f"(/usr/local)?/{folder}/(?P<rest>.*)", path)))


def debian():
    for listed in (ROOT / "dist/debian").glob("*.install"):
        yield from listed.read_text().split()


def rhel():
    for line in (ROOT / "dist/rpm/divvy.spec.in").read_text().partition("\n%files")[2].splitlines():
        if not line.startswith(("%exclude", "%dir")):
            yield from (word for word in line.split() if word.startswith("%{_"))


@pytest.mark.parametrize("kind, listed", [(0, debian), (1, rhel)], ids=["debian", "rhel"])
def test_each_file_is_in_a_package(kind, listed):
    patterns = list(listed())
    paths = [f"{FOLDERS[folder][kind]}/{rest}" for folder, rest in installed()]
    assert len(paths) > 50
    assert [path for path in paths if not any(
        fnmatch.fnmatchcase(path, pattern) or fnmatch.fnmatchcase(path, pattern + "/*")
        for pattern in patterns)] == []
