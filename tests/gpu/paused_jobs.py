"""paused_jobs.py - jobs that record each result, and are paused and resumed through Divvy."""

import pathlib

import harness
from gpu_site import PATIENCE, PHYSICAL, program

SHARE = ("--gpu-mem", "4G", "--mem", "4G", "--cpus", "0.1")


def start_server(site, mode="shared"):
    if not PHYSICAL:  # or a copy, which the simulator keeps small, would have to fit into this host's RAM
        sim = pathlib.Path(site.box.machine.env["DIVVY_SIM"])
        (sim / "root/proc/meminfo").write_text(f"MemTotal: {128 << 20} kB\nMemAvailable: {128 << 20} kB\n")
    divvy = site.start_server(mode, "" if PHYSICAL else "node: {memory: 128G}")

    def proof():
        (result,) = [gpu["pause"] for gpu in divvy.ask("GET", "/v1/health")[1]["cards"] if gpu["pause"]]
        return result["result"] != "unproven" and result

    assert harness.until(proof, "divvyd has tried a pause", 60) == {"result": "ok", "cause": None}
    return divvy


class Recorder:
    """A job of record.py, or of another program with the same arguments."""

    def __init__(self, user, name, kind, *options, runs="record"):
        self.user, self.file, self.pauses = user, user.home / name, 0
        self.job = user.submit("--name", name, *SHARE, *options, "--", *program(runs, kind, self.file))

    def results(self):
        return self.file.read_text().split("\n")[:-1] if self.file.exists() else []

    def size(self):
        return self.file.stat().st_size if self.file.exists() else 0

    def view(self):
        return self.user.divvy.ask("GET", f"/v1/jobs/{self.job}")[1]

    def wait_more(self):
        before = self.size()

        def has_more():
            if (view := self.view())["state"] in harness.ENDED:
                raise harness.Failed(
                    f"job {self.job} has ended: {view['reason']}\n{self.user.output(self.job)[-3000:]}"
                )
            return self.size() > before

        harness.until(has_more, f"job {self.job} makes a step", PATIENCE, every=0.05)

    def pause(self):
        """Returns the reason, which says whether it has left its GPU."""
        self.user.run("pause", self.job, timeout=PATIENCE)
        return self.view()["reason"]

    def resume(self):
        self.user.run("resume", self.job)
        harness.until(lambda: not self.view().get("paused"), f"job {self.job} is back", PATIENCE)

    def cycle(self):
        reason = self.pause()
        assert "has left gpu" in reason, reason
        self.resume()
        self.pauses += 1

    def tell_to_end(self):
        self.file.with_name(f"{self.file.name}.end").touch()

    def finish(self):
        self.tell_to_end()
        self.user.completed(self.job)
        return self.results()
