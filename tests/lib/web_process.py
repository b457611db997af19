"""web_process.py - runs `divvy web` and sends it requests as a browser would."""
import http.client
import json
import re
import signal
import subprocess

import harness


class Response:
    def __init__(self, response):
        self.status, self.headers, self.body = response.status, response.headers, response.read()

    def json(self):
        return json.loads(self.body)


class WebProcess:
    """A user's page, or the board with "--board". A context manager."""

    def __init__(self, divvy, *options, user=None, env=None, before=()):
        login = ["setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups"] if user else []
        self.process = subprocess.Popen([*login, divvy.client, *before, "--json", "web", *map(str, options)], text=True,
                                        env={**divvy.env, **(env or {})}, stdin=subprocess.DEVNULL,
                                        stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.cookie = None
        self.socket = options[options.index("--socket") + 1] if "--socket" in options else None
        if "--board" in options:
            line = self.process.stderr.readline()
            assert "listens on port" in line, line
            self.port = int(line.split()[-1])
        else:
            self.read_link()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.terminate()
        errors = self.process.communicate(timeout=harness.PATIENCE)[1]
        assert self.process.returncode == 0, errors

    def read_link(self):
        self.link = json.loads(self.process.stdout.readline() or self.process.stderr.read())
        port, self.key = re.fullmatch(r"http://localhost:(\d+)/#k=([0-9a-f]{32})", self.link["url"]).groups()
        self.port = int(port)

    def new_link(self):
        self.process.send_signal(signal.SIGUSR1)
        self.read_link()

    def request(self, method, path, body=None, **headers):
        """Header names have underscores for dashes, and None omits a header."""
        defaults = {"Host": f"localhost:{self.port}", "Cookie": self.cookie, "Divvy-Page": "1"}
        headers = {**defaults, **{name.replace("_", "-"): value for name, value in headers.items()}}
        connection = (harness.Api(self.socket) if self.socket
                      else http.client.HTTPConnection("127.0.0.1", self.port, timeout=harness.PATIENCE))
        try:
            connection.request(method, path, None if body is None else json.dumps(body),
                               {name: value for name, value in headers.items() if value is not None})
            return Response(connection.getresponse())
        finally:
            connection.close()

    def get(self, path, **headers):
        return self.request("GET", path, **headers)

    def log_in(self):
        response = self.request("POST", "/session", {"key": self.key})
        assert response.status == 204, response.body
        self.cookie = response.headers["Set-Cookie"].split(";")[0]
        return self
