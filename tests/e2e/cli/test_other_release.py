"""Between an upgrade and the restart, commands talk to the divvyd of the previous release."""
import http.server
import json
import socketserver
import threading

import pytest

REFUSAL = "job: there is no field 'max_failures'"


class RefusingDaemon(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def answer(self, status, value):
        body = json.dumps(value).encode()
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        if self.path == "/v1/status":
            self.answer(200, {"version": self.server.version})
        else:
            self.do_POST()

    def do_POST(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.answer(self.server.status, {"error": {"message": REFUSAL}})


@pytest.mark.parametrize(
    ("command", "status", "exit_status"),
    [
        ("submit --max-failures 1 --array 1-2 -- true", 400, 1),
        ("submit --max-failures 1 --batch jobs.txt", 400, 1),
        ("cancel 1", 400, 1),
        ("history", 400, 1),
        ("change 1 --param seed=1,2", 404, 4),
    ],
)
def test_a_refusal_names_the_versions_if_they_differ(box, command, status, exit_status):
    own = box.divvy.run("version").stdout.split()[1]
    (box.folder / "jobs.txt").write_text("-- true\n")
    path = box.divvy.root / "run/divvy/divvyd.sock"
    path.parent.mkdir(parents=True)

    def refusal_by(version):
        server.version, server.status = version, status
        done = box.divvy.run(*command.split(), check=False)
        assert done.returncode == exit_status and REFUSAL in done.stderr, done.stderr
        return done.stderr

    with socketserver.ThreadingUnixStreamServer(str(path), RefusingDaemon) as server:
        threading.Thread(target=server.serve_forever, args=[0.02], daemon=True).start()
        try:
            assert refusal_by("0.4.0").count(f"divvyd is version 0.4.0 and this command {own}") == 1
            assert "version" not in refusal_by(own)
        finally:
            server.shutdown()
