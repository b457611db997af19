"""failing_mounts.py - FUSE mounts that simulate a failing NFS server. They need the host's "FUSE mounts"."""

import contextlib
import ctypes
import errno
import os
import pathlib
import select
import stat
import struct
import threading
from collections.abc import Callable, Iterator

MNT_DETACH = 2
FORGET, GETATTR, SETATTR, OPEN, WRITE, RELEASE, FLUSH, INIT, INTERRUPT = 2, 3, 4, 14, 16, 18, 25, 26, 36
REQUEST_HEADER_BYTES = 40


@contextlib.contextmanager
def _mounted(path: pathlib.Path, kind: int) -> Iterator[int]:
    libc = ctypes.CDLL(None, use_errno=True)
    with open("/dev/fuse", "r+b", buffering=0) as device:
        options = f"fd={device.fileno()},rootmode={kind:o},user_id=0,group_id=0,allow_other"
        if libc.mount(b"failing", bytes(path), b"fuse", 0, options.encode()) < 0:
            raise OSError(ctypes.get_errno(), f"cannot mount {path}")
        try:
            yield device.fileno()
        finally:
            libc.umount2(bytes(path), MNT_DETACH)


@contextlib.contextmanager
def hung(directory: pathlib.Path) -> Iterator[None]:
    """Every access to the directory blocks, because the mount has no server."""
    with _mounted(directory, stat.S_IFDIR):
        yield


def _reply(opcode: int, body: bytes) -> tuple[int, bytes]:
    """Returns an errno value and the reply's body, in the layouts of protocol 7.22."""
    if opcode == INIT:
        return 0, struct.pack("4I2HI", 7, 22, 0, 0, 0, 0, 4096)
    if opcode in (GETATTR, SETATTR):
        return 0, struct.pack("Q2I6Q10I", 0, 0, 0, 1, *[0] * 8, stat.S_IFREG | 0o666, 1, *[0] * 5)
    if opcode == OPEN:
        return 0, bytes(16)
    if opcode == WRITE:
        return 0, body[16:20] + bytes(4)
    return {FLUSH: errno.EDQUOT, RELEASE: 0}.get(opcode, errno.ENOSYS), b""


@contextlib.contextmanager
def _served(path: pathlib.Path, kind: int, answers: Callable[[int, int], bool]) -> Iterator[None]:
    """`answers` gets the opcode and the process ID of each request."""
    done = threading.Event()

    def serve(device: int) -> None:
        while not done.is_set():
            if not select.select([device], [], [], 0.05)[0]:
                continue
            with contextlib.suppress(FileNotFoundError):  # the caller was killed
                request = os.read(device, 1 << 20)
                opcode, unique, _node, _uid, _gid, pid = struct.unpack_from("=IQQIII", request, 4)
                if answers(opcode, pid):
                    error, body = _reply(opcode, request[REQUEST_HEADER_BYTES:])
                    os.write(device, struct.pack("IiQ", 16 + len(body), -error, unique) + body)

    with _mounted(path, kind) as device:
        server = threading.Thread(target=serve, args=(device,))
        server.start()
        try:
            yield
        finally:
            done.set()
            server.join()


def over_quota(file: pathlib.Path) -> contextlib.AbstractContextManager[None]:
    """Writes to the file succeed, but it stays empty, and closing it fails."""
    file.touch()
    return _served(file, stat.S_IFREG, lambda opcode, pid: opcode not in (FORGET, INTERRUPT))


def hung_beyond_sigkill(directory: pathlib.Path) -> contextlib.AbstractContextManager[None]:
    """The server reads each request and never replies, so not even SIGKILL ends an access."""
    return _served(directory, stat.S_IFDIR, lambda opcode, pid: opcode == INIT)


def watched(file: pathlib.Path, on_stat: Callable[[int], None]) -> contextlib.AbstractContextManager[None]:
    """on_stat gets the ID of each process that asks the server for the file's attributes."""

    def answers(opcode: int, pid: int) -> bool:
        if opcode == GETATTR:
            on_stat(pid)
        return opcode not in (FORGET, INTERRUPT)

    file.touch()
    return _served(file, stat.S_IFREG, answers)
