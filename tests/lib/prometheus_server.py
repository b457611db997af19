"""prometheus_server.py - a real Prometheus with the shipped rules, and the dashboards' queries."""
import http.server
import json
import subprocess
import threading
import urllib.error
import urllib.parse
import urllib.request

import harness

RULES = harness.SOURCE / "dist/prometheus"
DASHBOARDS = sorted((harness.SOURCE / "dist/grafana").glob("*.json"))


def page_of(divvy):
    connection = harness.Api(divvy.root / "run/divvy/divvyd.sock")
    connection.request("GET", "/metrics")
    page = connection.getresponse().read().decode()
    connection.close()
    return page


class Target:
    """Gives whatever page() says, on a port of its own."""

    def __init__(self, page):
        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                text = page().encode()
                self.send_response(200)
                self.send_header("Content-Type", "text/plain; version=0.0.4")
                self.end_headers()
                self.wfile.write(text)

            def log_message(self, *_):
                pass

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.address = f"127.0.0.1:{self.server.server_port}"
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def end(self):
        self.server.shutdown()
        self.server.server_close()


class Prometheus:
    def __init__(self, folder, path, targets, more_config=""):
        jobs = "".join(f"  - {{job_name: {name}, static_configs: [{{targets: ['{target}']}}]}}\n"
                       for name, target in targets.items())
        config = folder / "prometheus.yml"
        config.write_text("global: {scrape_interval: 1s, evaluation_interval: 1s}\n"
                          f"rule_files: [{RULES / 'divvy.rules.yml'}]\nscrape_configs:\n{jobs}{more_config}")
        self.log = folder / "prometheus.log"
        self.process = subprocess.Popen(
            [path, f"--config.file={config}", f"--storage.tsdb.path={folder / 'tsdb'}",
             "--web.listen-address=127.0.0.1:0"],
            stdin=subprocess.DEVNULL, stdout=self.log.open("w"), stderr=subprocess.STDOUT)
        self.url = "http://" + harness.listens_at(self.process)
        harness.until(self.is_ready, "Prometheus is ready")

    def is_ready(self):
        """It answers 503 while it reads its database."""
        try:
            with urllib.request.urlopen(f"{self.url}/-/ready", timeout=10):
                return True
        except urllib.error.HTTPError:
            return False

    def ask(self, path, **words):
        url = f"{self.url}/api/v1/{path}?{urllib.parse.urlencode(words)}"
        try:
            with urllib.request.urlopen(url, timeout=10) as answer:
                return json.load(answer)["data"]
        except urllib.error.HTTPError as error:
            raise AssertionError(f"{words}: {error.read().decode()}") from error

    def query(self, words):
        return self.ask("query", query=words)["result"]

    def value(self, words):
        (row,) = self.query(words)
        return float(row["value"][1])

    def end(self):
        self.process.terminate()
        self.process.wait(30)


def queries_of(dashboard):
    """(panel, query), with its variables filled in as Grafana does."""
    for panel in json.loads(dashboard.read_text())["panels"]:
        for target in panel["targets"]:
            yield panel["title"], (target["expr"].replace('="$instance"', '=~".+"')
                                   .replace("$__rate_interval", "1m"))
