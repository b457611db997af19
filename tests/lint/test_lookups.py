"""Nothing in divvyd's loop asks for users, groups or hosts: that may take as long as a network takes."""
import re

import pytest

from source_tree import BUILD, reach, symbols, table

BLOCKS = re.compile(r"_*(get(pw|gr|sp|sg)(nam|uid|gid|ent)|(set|end)(pw|gr)ent|f?get(pw|gr)ent|getgrouplist|initgroups"
                    r"|getlogin|cuserid|getaddrinfo|getnameinfo|gethostby|getservby|getprotoby|innetgr|ruserok)")
# These run in processes of their own, which main.c begins and nobody else may enter.
ELSEWHERE = {"users_nss_lookup.c.o", "config_check.c.o"}


def objects():
    """Of divvyd's own program and of every room that the daemon may use."""
    for room in sorted(reach("daemon", table()) | {"base/parse"}):
        yield from sorted((BUILD / "src" / room).glob("lib*.a.p/*.o"))
    yield from sorted((BUILD / "src/divvyd.p").glob("*.o"))


@pytest.fixture(scope="module")
def found():
    """What each object needs from others."""
    paths = list(objects())
    assert any(path.name == "daemon_main.c.o" for path in paths), f"no build in {BUILD}"
    return symbols(paths, "--undefined-only")


def test_the_list_knows_what_blocks():
    for word in ("getpwuid_r", "getpwnam", "getgrnam_r", "getgrgid", "getgrent", "getgrouplist", "initgroups",
                 "getaddrinfo", "__getpwuid_r"):
        assert BLOCKS.match(word), word
    assert not any(BLOCKS.match(word) for word in ("getpid", "getgroups", "getgid", "setgroups", "getpwd"))


def test_the_loop_asks_no_directory(found):
    names = {path.name for path in found}
    assert len(found) > 100 and ELSEWHERE <= names, sorted(names)
    asks = {path.name: sorted(filter(BLOCKS.match, needs)) for path, needs in found.items()}
    assert {name for name, calls in asks.items() if calls} == ELSEWHERE, \
        {name: calls for name, calls in asks.items() if calls and name not in ELSEWHERE}


def test_only_main_enters_what_may_ask(found):
    elsewhere = [path for path in found if path.name in ELSEWHERE]
    for path, entries in symbols(elsewhere, "--defined-only", "--extern-only").items():
        users = {other.name for other, needs in found.items() if needs & entries}
        assert users == {"daemon_main.c.o"}, (path.name, users)
