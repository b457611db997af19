"""malformed_requests.py - keeps an HTTP server busy with requests that it must reject."""

import contextlib
import socket
import threading

import harness

CLIENTS = 4
REQUEST = b"\n" * 6000 + b"not HTTP\r\n"  # the empty lines prolong the parsing


@contextlib.contextmanager
def malformed_requests(port):
    """The block starts once the server has rejected a request."""
    rejected, done = threading.Event(), threading.Event()

    def send():
        while not done.is_set():
            try:
                with socket.create_connection(("127.0.0.1", port), harness.PATIENCE) as client:
                    client.sendall(REQUEST)
                    client.shutdown(socket.SHUT_WR)  # libmicrohttpd 0.9.72 would wait for more
                    client.recv(4096)  # libmicrohttpd 1.0 closes the connection without a response
                    rejected.set()
            except ConnectionRefusedError:
                return  # another test may get the port next
            except OSError:
                continue

    threads = [threading.Thread(target=send) for _ in range(CLIENTS)]
    for thread in threads:
        thread.start()
    try:
        assert rejected.wait(harness.PATIENCE)
        yield
    finally:
        done.set()
        for thread in threads:
            thread.join()
