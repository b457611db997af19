"""A driver upgrade by the guide, with divvy-exporter, Prometheus, Alertmanager and the shipped rules in real time."""
import contextlib
import http.server
import json
import os
import pathlib
import subprocess
import threading
import time

import pytest

import exporting
import harness
from harness import until
from host import require
from prometheus_server import Prometheus
from services import Services, free_port, request

ROOT = os.environ.get("DIVVY_TEST_ALERTMANAGER")
RELEASED_S, REBOOT_S = 90, 135  # a reboot of this length would raise DivvyDown
PENDING_MAX_S = 30

pytestmark = pytest.mark.skipif(not ROOT, reason="Alertmanager is missing; tests/long/programs/alerts installs it")


@contextlib.contextmanager
def webhook(received):
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            received.extend(json.loads(self.rfile.read(int(self.headers["Content-Length"])))["alerts"])
            self.send_response(200)
            self.end_headers()

        def log_message(self, *_):
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


@contextlib.contextmanager
def alertmanager(folder, url):
    program, config = pathlib.Path(ROOT, "usr/bin/prometheus-alertmanager"), folder / "alertmanager.yml"
    config.write_text(json.dumps({"route": {"receiver": "hook", "group_by": ["..."], "group_wait": "0s"},
                                  "receivers": [{"name": "hook", "webhook_configs": [{"url": url, "send_resolved": False}]}]}))
    # Debian's build reads its templates from /usr/share.
    unpacked = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0/usr/share" /usr/share && exec "$@"', ROOT]
    with subprocess.Popen([*unpacked, program, f"--config.file={config}", f"--storage.path={folder / 'silences'}",
                           "--web.listen-address=127.0.0.1:0", "--cluster.listen-address="]) as process:
        try:
            yield harness.listens_at(process)
        finally:
            process.terminate()


@pytest.fixture
def watched(box, tmp_path):
    """Prometheus, and the alerts that the administrator receives."""
    require("mounts")
    box.machine.up("h100-80gb-sxm:2")
    box.divvy.configure("mode_hold: 0s\ncards: {default: {pool: queue, mode: auto}}\n")
    box.divvy.start()
    received = []
    with contextlib.ExitStack() as stack:
        exporter = exporting.Exporter(box, "")
        stack.callback(exporter.end)
        address = stack.enter_context(alertmanager(tmp_path, stack.enter_context(webhook(received))))
        prometheus = Prometheus(tmp_path, pathlib.Path(ROOT, "usr/bin/prometheus"), {"divvy": f"127.0.0.1:{exporter.port}"},
                                f"alerting: {{alertmanagers: [{{static_configs: [{{targets: ['{address}']}}]}}]}}\n")
        stack.callback(prometheus.end)
        until(lambda: prometheus.query("divvy_driver_up == 1"), "it is scraped", every=0.5)
        yield prometheus, received


def test_a_driver_upgrade_raises_no_alert_and_a_fault_after_it_does(box, watched):
    (prometheus, received), divvy, port = watched, box.divvy, free_port()
    chat = Services(divvy).apply(replicas=2, slice="1g.10gb", listen=port)
    chat.wait_ready(2)
    finish = box.folder / "finish"
    job = divvy.submit("--gpus", "1", "--time", "3d", "--output", "/dev/null", "--",
                       "sh", "-c", f"until [ -e '{finish}' ]; do sleep 0.2; done")
    divvy.wait_state(job, "running")

    divvy.run("maintenance", "begin", "--no-wait")
    for _ in range(20):
        assert request(port).status == 200
        time.sleep(0.25)
    finish.touch()
    until(lambda: prometheus.query("divvy_driver_up == 0"), "the driver is released", every=0.5)
    box.machine.sim("install", "580.65.06")
    time.sleep(RELEASED_S)
    divvy.stop()
    box.machine.sim("reboot")
    time.sleep(REBOOT_S)
    assert prometheus.query('up{job="divvy"} == 0')
    divvy.start()
    time.sleep(RELEASED_S)
    divvy.run("maintenance", "end", "--verify", timeout=300)
    chat.wait_ready(2)
    assert request(port).status == 200
    assert not received

    box.machine.sim("fault", "gpu0", "xid:119")
    until(lambda: received, "the fault is reported", patience=120, every=0.5)
    assert [alert["labels"]["alertname"] for alert in received] == ["DivvyCardIll"]
    pending = prometheus.query(f'count_over_time(ALERTS{{alertname!~"DivvyCardIll|DivvyMaintenanceNotEnded"}}[1h]) > {PENDING_MAX_S}')
    assert not pending, "a longer maintenance would not have raised an alert either"
