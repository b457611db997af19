"""terminal.py - a pseudo-terminal that a test reads and types on."""
import codecs
import os
import pty
import re
import select
import time

import harness


class Terminal:
    """divvy on a terminal of its own. `program` replaces it, for example to change the user first."""

    def __init__(self, divvy, *words, program=(harness.PROGRAMS / "divvy",), **more):
        self.pid, self.fd = pty.fork()
        if self.pid == 0:
            os.environ.update({**divvy.env, "TERM": "xterm", "LC_ALL": "C.UTF-8", "COLUMNS": "80"})
            os.environ.update(more)
            os.execvp(program[0], [os.path.basename(program[0]), *map(str, (*program[1:], *words))])
        os.set_inheritable(self.fd, False)  # or a later child would keep it open
        self.seen = ""
        self.decoder = codecs.getincrementaldecoder("utf-8")()  # a read may end within a character

    def read(self, patience=0.1):
        ready, _, _ = select.select([self.fd], [], [], patience)
        try:
            received = os.read(self.fd, 65536) if ready else None
        except OSError:  # the other side is closed
            received = b""
        if received == b"":
            return ""
        piece = self.decoder.decode(received or b"")
        self.seen += piece
        return piece or None

    def until(self, pattern):
        def there():
            self.read()
            return re.search(pattern, self.seen)
        return harness.until(there, f"the terminal shows {pattern}; it showed {self.seen!r}")

    def type(self, text):
        os.write(self.fd, text.encode())

    def end(self):
        """Exit status."""
        end = time.monotonic() + harness.PATIENCE
        while self.read() != "":
            assert time.monotonic() < end, self.seen
        _, ended = os.waitpid(self.pid, 0)
        os.close(self.fd)
        return os.waitstatus_to_exitcode(ended)

    def hang_up(self):
        """Closes the terminal, as sshd does when the connection is gone."""
        os.close(self.fd)
        os.waitpid(self.pid, 0)
