"""divvy-exporter and `divvy web`: the clients that stay connected to divvyd. Each runs as an ordinary user."""
import contextlib
import http.client
import json
from typing import TYPE_CHECKING

import harness
from web_process import WebProcess

if TYPE_CHECKING:
    from .deployment import Deployment


class Exporter:
    def __init__(self, site: "Deployment", port: int) -> None:
        self.port = port
        self.process = site.spawn("user1", "sh", "-c",
                                  "touch web.yml; exec divvy-exporter --web.config.file=web.yml "
                                  f"--web.listen-address=127.0.0.1:{self.port} >>exporter.log 2>&1")

    def shows_gpus(self) -> bool:
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=harness.PATIENCE)
        with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(connection):
            connection.request("GET", "/metrics")
            return b'gpu="0"' in connection.getresponse().read()
        return False


class Page(WebProcess):
    def __init__(self, site: "Deployment", port: int) -> None:
        self.cookie = self.socket = None

        def starts() -> bool:
            """It exits without a link if divvyd does not answer."""
            self.process = site.spawn("user1", "divvy", "--json", "web", "--port", port)
            with contextlib.suppress(json.JSONDecodeError):
                self.read_link()
                return True
            self.process.communicate()
            return False
        site.wait(starts, "divvy web starts", every=0.3)
        self.log_in()

    def shows_gpus(self) -> bool:
        with contextlib.suppress(OSError, http.client.HTTPException):
            answer = self.get("/v1/status")
            return answer.status == 200 and bool(answer.json()["cards"])
        return False
