"""Whatever `meson install` installs is in a package, for Debian and for RHEL."""
import fnmatch
import json

import pytest

from source_tree import BUILD, ROOT

# meson's names of folders, and how Debian's lists and the spec file write them
FOLDERS = {
    "{bindir}": ("usr/bin", "%{_bindir}"),
    "{sbindir}": ("usr/sbin", "%{_sbindir}"),
    "{libexecdir}": ("usr/libexec", "%{_libexecdir}"),
    "{libdir}": ("usr/lib/*", "%{_libdir}"),
    "{libdir_shared}": ("usr/lib/*", "%{_libdir}"),
    "{includedir}": ("usr/include", "%{_includedir}"),
    "{datadir}": ("usr/share", "%{_datadir}"),
    "{mandir}": ("usr/share/man", "%{_mandir}"),
    "{sysconfdir}": ("etc", "%{_sysconfdir}"),
    "sysusers.d": ("usr/lib/sysusers.d", "%{_sysusersdir}"),
    "system": ("lib/systemd/system", "%{_unitdir}"),
}


def installed():
    """(folder, the rest of the path) of each file. systemd's folders are known by their last name."""
    plan = json.loads((BUILD / "meson-info/intro-install_plan.json").read_text())
    for entry in (entry for entries in plan.values() for entry in entries.values()):
        path = entry["destination"]
        yield (path if path[0] == "{" else "/".join(path.split("/")[-2:])).split("/", 1)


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
