"""A service of mock inference servers behind the built-in endpoint."""
import contextlib
import http.client
import json
from collections.abc import Iterator

import harness
import services

from .deployment import Deployment

SERVING = ("ready", "degraded", "sleeping")
CLIENT_PATIENCE = 10  # seconds; the endpoint would hold a request for minutes


class Service:
    def __init__(self, site: Deployment, user: str, port: int) -> None:
        self.site, self.user, self.port = site, user, port
        self.name = site.unique("service")

    def start(self, *options: object, memory: str = "4G") -> None:
        env = [f"--env={name}" for name in ("SOAK", "DIVVY_SIM", "DIVVY_DRIVER_ROOT", "LD_LIBRARY_PATH")]
        self.site.insist(self.user, "service", "start", self.name, "--gpu-mem", memory, "--listen", self.port, *env,
                         "--ready", "/health", "--ready-every", "0.2s", "--ready-timeout", "1m", *options, "--",
                         "job.sh", self.name, "none", 0, "service_server", "--socket", "{socket}", "--mem-mib", 3000,
                         "--version", self.name, unless=self.view)

    def view(self) -> dict:
        return self.site.get(f"/v1/services/{self.name}")

    def command(self, verb: str, *words: object) -> None:
        self.site.insist(self.user, "service", verb, self.name, *words)

    def _describe(self, what: str) -> str:
        return f"{self.name} {what}: { {**self.view(), 'spec': None} }"

    def answering_job(self) -> int:
        """The job that answers one request through the endpoint, or 0."""
        with contextlib.suppress(OSError, http.client.HTTPException):
            answer = services.request(self.port)
            return int(answer.json()["job"]) if answer.status == 200 else 0
        return 0

    def health(self) -> int:
        """The status of /health, or 0."""
        with contextlib.suppress(OSError, http.client.HTTPException):
            return services.request(self.port, "/health").status
        return 0

    def reports_truthfully(self) -> None:
        """Its state, its health check and a request must come to agree that it serves."""
        def agree() -> bool:
            return self.view().get("state") in SERVING and self.health() == 200 and bool(self.answering_job())
        self.site.wait(agree, lambda: self._describe("is reported as it serves"), every=0.2)

    def is_reported_down(self) -> dict:
        """For a service that cannot start: at no time may anything say otherwise. Returns its view."""
        view = self.view()
        if view.get("state") in SERVING or self.health() == 200:
            raise harness.Failed(self._describe("has never started, but is reported as working"))
        return view

    def remove(self) -> None:
        self.site.insist(self.user, "service", "remove", self.name, unless=lambda: not self.view())
        self.site.wait(lambda: not self.view(), lambda: self._describe("is removed"), every=0.2)

    def serves(self, after_job: int = 0) -> int:
        """Waits for an answer from a later job than `after_job`, and returns that job."""
        return self.site.wait(lambda: (job := self.answering_job()) > after_job and job,
                              lambda: self._describe(f"answers from a job after {after_job}"), every=0.2)


class Model(Service):
    """Shares its port with others, and has a key of its own."""

    def __init__(self, site: Deployment, user: str, port: int, *options: object, memory: str = "4G") -> None:
        super().__init__(site, user, port)
        self.key = f"sk-{self.name}-0123456789"
        site.server.shell(f"umask 077; echo {user} {self.key} >{self.name}.keys", user)
        self.start("--model", self.name, "--keys", f"{self.name}.keys", *options, memory=memory)

    def answering_job(self, key: str = "") -> int:
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=CLIENT_PATIENCE)
        with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(connection):
            connection.request("POST", "/v1/completions", json.dumps({"model": self.name}), {"x-api-key": key or self.key})
            response = connection.getresponse()
            if response.status == 200:
                answer = json.load(response)
                if answer["version"] != self.name:
                    raise harness.Failed(f"a request for {self.name} was answered by {answer}")
                return answer["job"]
        return 0


@contextlib.contextmanager
def unused_port(site: Deployment) -> Iterator[int]:
    port = site.ports.pop()
    yield port
    site.ports.append(port)


@contextlib.contextmanager
def running_service(site: Deployment, user: str, *options: object) -> Iterator[Service]:
    """Starts a service, waits until it answers, and removes it afterwards."""
    with unused_port(site) as port:
        service = Service(site, user, port)
        service.start(*options)
        service.serves()
        yield service
        service.reports_truthfully()
        service.remove()
