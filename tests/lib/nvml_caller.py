"""One session of NVML or libcuda in a process of its own, which makes the calls that a test sends to it.

    with Caller(machine.env) as caller:
        caller.call("nvmlInit_v2")
        caller.call("nvmlDeviceGetHandleByIndex_v2", 0, keep("gpu"))
        answer = caller.call("nvmlDeviceGetMigMode", handle("gpu"), words(1), words(1))
        assert answer == ["SUCCESS", [0], [0]]

An answer is the name of the return code and, after a success, the output arguments. The caller makes no
call of its own, because every call can change what the library remembers. An argument is a number, a
string, None for a null pointer, or the result of one of the functions below.
"""

import ctypes
import json
import subprocess
import sys

CODES = {
    0: "SUCCESS",
    1: "UNINITIALIZED",
    2: "INVALID_ARGUMENT",
    3: "NOT_SUPPORTED",
    4: "NO_PERMISSION",
    6: "NOT_FOUND",
    7: "INSUFFICIENT_SIZE",
    15: "GPU_IS_LOST",
    19: "IN_USE",
    23: "INSUFFICIENT_RESOURCES",
    25: "ARGUMENT_VERSION_MISMATCH",
    100: "CUDA_NO_DEVICE",
    999: "UNKNOWN",
}
HANDLES_MAX = 16


def handle(name):
    """The handle that an earlier call has kept under this name, or else a null pointer."""
    return {"kind": "handle", "name": name}


def keep(name):
    """An output of one handle, or of a list whose first handle is kept."""
    return {"kind": "keep", "name": name}


def words(count, *first, hidden=()):
    """A structure of 32-bit words that begins with `first`. The answer has 0 at the `hidden` positions."""
    return {"kind": "words", "count": count, "first": first, "hidden": list(hidden)}


def versioned(version, count, *rest, hidden=()):
    """A structure whose first word is NVML's version tag."""
    return words(count, version << 24 | 4 * count, *rest, hidden=hidden)


def text(size):
    return {"kind": "text", "size": size}


def text_at(structure, word):
    """The string that begins at this word of an answer's structure."""
    data = b"".join(value.to_bytes(4, sys.byteorder) for value in structure[word:])
    return data.partition(b"\0")[0].decode()


class Caller:
    def __init__(self, env, library=None, under=(), **options):
        """`library` replaces DIVVY_NVML, `under` is a command that runs its arguments, and `options` are Popen's."""
        import harness  # not at the top: the process that makes the calls cannot import it

        self.process = subprocess.Popen(
            [*under, sys.executable, "-S", harness.SOURCE / "tests/lib/nvml_caller.py", library or env["DIVVY_NVML"]],
            env=env,
            text=True,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            **options,
        )

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        self.process.communicate()

    def call(self, function, *arguments):
        self.send(function, *arguments)
        return self.receive()

    def send(self, function, *arguments):
        print(json.dumps([function, *arguments]), file=self.process.stdin, flush=True)

    def receive(self):
        line = self.process.stdout.readline()
        assert line, f"the caller has ended with status {self.process.wait()}"
        return json.loads(line)


def to_c(argument, handles):
    match argument:
        case {"kind": "handle", "name": name}:
            return ctypes.c_void_p(handles.get(name))
        case {"kind": "keep"}:
            return (ctypes.c_void_p * HANDLES_MAX)()
        case {"kind": "words", "count": count, "first": first}:
            return (ctypes.c_uint * count)(*first)
        case {"kind": "text", "size": size}:
            return ctypes.create_string_buffer(size)
        case str():
            return argument.encode()
        case int():
            return ctypes.c_uint(argument)
    return None


def answer_to(library, handles, function, *arguments):
    if not hasattr(library, function):
        return ["missing"]
    values = [to_c(argument, handles) for argument in arguments]
    code = getattr(library, function)(*values)
    answer = [CODES.get(code, str(code))]
    for argument, value in zip(arguments, values) if code == 0 else ():
        match argument:
            case {"kind": "keep", "name": name}:
                handles[name] = value[0]
            case {"kind": "words", "hidden": hidden}:
                answer.append([0 if i in hidden else word for i, word in enumerate(value)])
            case {"kind": "text"}:
                answer.append(value.value.decode())
    return answer


def serve():
    library, handles = ctypes.CDLL(sys.argv[1]), {}
    for line in sys.stdin:
        print(json.dumps(answer_to(library, handles, *json.loads(line))), flush=True)


if __name__ == "__main__":
    serve()
