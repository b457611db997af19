"""Runs processes under the CUDA shim without divvyd, and makes CUDA and NVML calls in them."""
import contextlib
import re
import select
import struct
import subprocess

import pytest

import harness
import host

MIB = 1 << 20
CONTEXT = 128 * MIB  # the simulator's
OUT_OF_MEMORY, UNAVAILABLE, NOT_FOUND = 2, 46, 500
DRIVER_ENFORCES, STRICT = 1, 2  # enum shim_flag
PROXIES = harness.PROGRAMS / "shim"
SIMULATOR = harness.PROGRAMS / "sim/lib"
HELPERS = harness.BUILD / "tests/e2e"
MOCK_UUID = "GPU-00000000-0000-0000-0000-000000000000"
MESSAGE = struct.Struct("64s11Qq1024s")

# sh -c MOUNT HOLDER PROXIES CUDA NVML COMMAND...
MOUNT = """set -e
mount -n -t tmpfs none /run; mkdir /run/divvy-shim; mount -n --bind "$0" /run/divvy-shim
mount -n --bind "$2" /run/divvy-shim/lib/driver/libdivvy-driver-cuda.so; mount -n --bind "$1/libcuda.so.1" "$2"
mount -n --bind "$3" /run/divvy-shim/lib/driver/libdivvy-driver-nvml.so; mount -n --bind "$1/libnvidia-ml.so.1" "$3"
mount -n --bind "$1/libnvidia-ml.so.1" /run/divvy-shim/lib/libnvidia-ml.so.1
shift 3; exec "$@"
"""


def parse_functions(definitions):
    """The (name, version, flags, symbol) of each row of a functions.def."""
    rows = re.findall(r"^CUDA_FUNCTION\((\w+), (\d+), (\d), (\w+)\)", definitions, re.M)
    return [(name, int(version), int(flags), symbol) for name, version, flags, symbol in rows]


FUNCTIONS = parse_functions((harness.SOURCE / "src/host/cuda/functions.def").read_text())


def hooks(library="libcuda.so.1"):
    """The functions that a proxy intercepts."""
    lines = harness.run("nm", "-D", "--defined-only", PROXIES / library).stdout.splitlines()
    return {name for address, _, name in map(str.split, lines) if int(address, 16)}


def unclassified(functions):
    """The symbols that need a hook, or a line in not-intercepted.txt: new versions of hooks, and suspicious names."""
    hooked = hooks()
    hooked_names = {name for name, _, _, symbol in functions if symbol in hooked}
    exempt = re.sub("#.*", "", (harness.SOURCE / "plugins/cuda/not-intercepted.txt").read_text()).split()
    return [symbol for name, _, _, symbol in functions if symbol not in hooked and name not in exempt
            and (name in hooked_names or re.search("Alloc|Create|Launch|Import|Map|Pool|(Begin|End).*apture", name))]


def unshare_mounts():
    """A command prefix that gives a private mount namespace; without root, in a user namespace."""
    if host.has("mounts"):
        return ["unshare", "--mount"]
    command = ["unshare", "--map-root-user", "--mount"]
    if not host.succeeds(*command, "mount", "-n", "-t", "tmpfs", "none", "/run"):
        pytest.skip("the host lacks: mounts")
    return command


class Struct:
    """A pointer argument. `values` are its members, before and after the call; a member may be a Struct."""

    def __init__(self, layout="Q", *values):
        self.layout = struct.Struct(layout)
        self.values = values or self.layout.unpack(bytes(self.layout.size))

    @property
    def value(self):
        return self.values[0]


def text(string):
    return Struct(f"{len(str(string)) + 1}s", str(string).encode())


class Client:
    """A shim_client process. client.cuInit(0) calls a function and returns its result."""

    def __init__(self, command, env):
        self.process = subprocess.Popen(list(map(str, command)), env=env, bufsize=0, stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.greeting()

    def greeting(self):
        _, self.base, *_, self.pid, _ = self.read()

    def read(self):
        assert select.select([self.process.stdout], [], [], harness.PATIENCE)[0], "the client does not reply"
        data = self.process.stdout.read(MESSAGE.size)
        assert data, f"the client exited with {self.process.wait()}: {self.process.stderr.read().decode()}"
        return MESSAGE.unpack(data)

    def send(self, name, *arguments):
        buffer, self.places = bytearray(), []

        def place(argument):
            if not isinstance(argument, Struct):
                return argument
            data = argument.layout.pack(*map(place, argument.values))
            self.places.append((argument, len(buffer)))
            buffer.extend(data + bytes(-len(data) % 8))
            return self.base + self.places[-1][1]

        words = [*map(place, arguments), *[0] * (11 - len(arguments))]
        self.process.stdin.write(MESSAGE.pack(name.encode(), *words, 0, buffer))

    def receive(self):
        *_, result, buffer = self.read()
        for argument, offset in self.places:
            argument.values = argument.layout.unpack_from(buffer, offset)
        return result

    def call(self, name, *arguments):
        self.send(name, *arguments)
        return self.receive()

    def __getattr__(self, name):
        if not name.startswith(("cu", "nvml", "test_")):
            raise AttributeError(name)
        return lambda *arguments: self.call(name, *arguments)

    def new(self, name, *arguments):
        """Calls a function that must succeed, and returns what it stores through its first argument."""
        output = Struct()
        assert self.call(name, output, *arguments) == 0, name
        return output.value

    def create_context(self, device=0):
        assert self.cuInit(0) == 0
        self.context = self.new("cuCtxCreate_v2", 0, device)
        return self

    def allocate(self, size):
        return self.cuMemAlloc_v2(Struct(), size)

    def memory(self):
        """(free, total)"""
        free, total = Struct(), Struct()
        assert self.cuMemGetInfo_v2(free, total) == 0
        return free.value, total.value

    def kill(self):
        """Returns what it wrote to standard error."""
        self.process.kill()
        return self.process.communicate()[1].decode() if not self.process.stderr.closed else ""


class Holder(contextlib.AbstractContextManager):
    """A job's directory with a limit on each of `uuids`. Its clients are killed when it is left."""

    def __init__(self, folder, env, uuids, limit=1024 * MIB, injection="search-path", lookup="symbol",
                 name="job.1.1", cuda=SIMULATOR / "libcuda.so.1", proxies=PROXIES):
        self.root, self.name, self.uuids, self.lookup = folder / "shim", name, uuids, lookup
        self.path = self.root / name
        self.clients = []
        nvml = SIMULATOR / "libnvidia-ml.so.1"
        if injection == "mount":
            self.prefix, self.env = [*unshare_mounts(), "sh", "-c", MOUNT, self.path, proxies, cuda, nvml], env
        else:
            self.prefix, self.env = [], {**env, "LD_LIBRARY_PATH": str(self.path / "lib")}
        self.manage("create", injection, proxies, cuda, nvml, limit, *uuids)

    def __exit__(self, *_):
        for client in self.clients:
            client.kill()

    def manage(self, *words):
        return harness.run(HELPERS / "shim_holder", self.root, self.name, *words).stdout

    def set_limits(self, limit, ceiling=0, flags=0):
        self.manage("set", self.uuids[0], limit, ceiling, flags)

    def usage(self, gpu=0):
        """The bytes of each process that has a slot, by PID."""
        return dict(map(int, line.split()) for line in self.manage("usage", self.uuids[gpu]).splitlines())

    def used(self, gpu=0):
        return sum(self.usage(gpu).values())

    def run(self, *command, **more):
        return harness.run(*self.prefix, *command, env=self.env, **more)

    def start(self, *wrapper, lookup=None):
        self.clients.append(Client([*self.prefix, *wrapper, HELPERS / "shim_client", lookup or self.lookup], self.env))
        return self.clients[-1]


def mock_holder(folder, env, behind=SIMULATOR / "libcuda.so.1"):
    """A holder whose driver is tests/e2e/shim/shim_mock_driver.c, in front of the library `behind`."""
    holder = Holder(folder, env, [MOCK_UUID], name="mock", cuda=HELPERS / "libshim_mock_driver.so")
    (holder.path / "lib/driver/libdriver-behind.so").symlink_to(behind)
    return holder


def trace_driver(holder_path):
    """Puts tests/e2e/shim/shim_traced_driver.c between the shim and the simulator."""
    link = holder_path / "lib/driver/libdivvy-driver-cuda.so"
    link.rename(link.with_name("libdriver-behind.so"))
    link.symlink_to(HELPERS / "libshim_traced_driver.so")


def compare_lookups(client, lookups):
    """Checks that the proxy answers each (name, version, flags) as the driver does; returns those that are hooked."""
    results = {lookup: client.test_compare_lookup(text(lookup[0]), *lookup[1:]) for lookup in lookups}
    assert [lookup for lookup, result in results.items() if result < 0] == []
    return {lookup for lookup, result in results.items() if result == 2}


def all_lookups():
    """Each function at its version and the one before, with and without the per-thread flag, and some mistakes."""
    return sorted({(name, version - older, flags) for name, version, _, _ in FUNCTIONS for older in (0, 1) for flags in (0, 2)}
                  | {("", 0, 0), ("cuMemAlloc_v2", 12000, 0), ("cuMemAlloc", 99000, 0), ("cuMemAlloc", 12000, 1),
                     ("cuMemAlloc", 12000, 64)})
