"""slot_server.py SOCKET FOLDER MODEL... - a stand-in for llama-server with two slots, which a test lets finish.

It serves requests in the order of their arrival. One ends when it has removed a file FOLDER/permit-*,
or once FOLDER/free exists. /health has the server's process ID.
"""

import concurrent.futures
import contextlib
import http.server
import json
import os
import pathlib
import socketserver
import sys
import time

SLOTS = 2
address, folder, *models = sys.argv[1:]
slots = concurrent.futures.ThreadPoolExecutor(SLOTS)
PAGES = {
    "/health": {"pid": os.getpid()},
    "/props": {"total_slots": SLOTS},
    "/v1/models": {"data": [{"id": name} for name in models]},
}


def generate():
    while not pathlib.Path(folder, "free").exists():
        for permit in pathlib.Path(folder).glob("permit-*"):
            with contextlib.suppress(FileNotFoundError):
                return permit.unlink()
        time.sleep(0.01)


class Handler(http.server.BaseHTTPRequestHandler):
    def reply(self, status, value):
        body = json.dumps(value).encode()
        self.wfile.write(b"HTTP/1.0 %d X\r\nContent-Length: %d\r\n\r\n%s" % (status, len(body), body))

    def do_GET(self):
        self.reply(200 if self.path in PAGES else 404, PAGES.get(self.path, {}))

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        slots.submit(generate).result()
        self.reply(200, {})


class Server(socketserver.ThreadingUnixStreamServer):
    request_queue_size = 256


Server(address, Handler).serve_forever()
