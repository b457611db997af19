"""exporting.py - divvy-exporter for tests, and certificates for it.

    one = Exporter(box, "basic_auth_users: …")
    assert one.curl("/metrics") == (200, …)
    one.end()
"""
import re
import subprocess

import harness

PROGRAM = harness.PROGRAMS / "divvy-exporter"
HASH = "$2y$05$abcdefghijklmnopqrstuupx2xBUC4954936wVIjyyPHmUBFu0wCW"  # of "open sesame"


class Exporter:
    def __init__(self, box, config, *options):
        self.folder = box.folder
        self.config = box.folder / "web.yml"
        self.config.write_text(config)
        self.log = box.folder / "exporter.log"
        with open(self.log, "w") as log:
            self.process = subprocess.Popen(
                [PROGRAM, "--root", box.divvy.root, "--web.config.file", self.config,
                 "--web.listen-address", "127.0.0.1:0", *options], stdout=log, stderr=log)
        self.port = harness.until(self.listens, "the exporter listens")

    def listens(self):
        assert self.process.poll() is None, self.log.read_text()
        found = re.search(r"listening on port (\d+)", self.log.read_text())
        return found and int(found[1])

    def curl(self, path="/metrics", *words, scheme="http"):
        """Status and body."""
        done = harness.run("curl", "--silent", "--noproxy", "*", "--max-time", "30", "--write-out", "\n%{http_code}",
                           *words, f"{scheme}://localhost:{self.port}{path}", check=False)
        body, _, status = done.stdout.rpartition("\n")
        return int(status), body

    def end(self):
        self.process.terminate()
        return self.process.wait(harness.PATIENCE)


def make_certificates(folder):
    """server.crt, renewed.crt and client.crt of one authority, ca.crt; stranger.crt of none."""
    def openssl(*words):
        harness.run("openssl", *words, cwd=folder)
    openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", "30",
            "-subj", "/CN=test authority", "-keyout", "ca.key", "-out", "ca.crt")
    for name, use in (("server", "serverAuth"), ("client", "clientAuth"), ("renewed", "serverAuth")):
        (folder / "ext").write_text(f"subjectAltName=DNS:localhost\nextendedKeyUsage={use}\n")
        openssl("req", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-subj", f"/CN={name}",
                "-keyout", f"{name}.key", "-out", f"{name}.csr")
        openssl("x509", "-req", "-in", f"{name}.csr", "-CA", "ca.crt", "-CAkey", "ca.key", "-days", "30",
                "-extfile", "ext", "-out", f"{name}.crt")
    openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", "30",
            "-subj", "/CN=stranger", "-keyout", "stranger.key", "-out", "stranger.crt")
    return folder
