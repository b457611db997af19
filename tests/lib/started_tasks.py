"""started_tasks.py - a resumable sweep on one A100, whose first task can be brought between two runs."""

from harness import until
from resumable_jobs import SMALL, Server

# Each run appends its variable and its argument to runs.ID. It saves for as long as `slow` exists.
PROGRAM = """
trap 'touch saving; while [ -e slow ]; do sleep 0.05; done; exit 0' TERM
echo "$RATE $1" >>runs.$DIVVY_JOB_ID
until rm fail.$DIVVY_JOB_ID 2>/dev/null; do sleep 0.05; done
exit 1
"""
SITUATIONS = ("moving", "retrying", "paused", "requeued")


def command(argument):
    return "--", "sh", "train.sh", argument, "{seed}"


class Sweep:
    """Its first task runs on the whole GPU, and two more wait."""

    def __init__(self, server: Server, *options):
        self.server, self.divvy, self.folder = server, server.divvy, server.folder
        (self.folder / "train.sh").write_text(PROGRAM)
        (self.folder / "saving").unlink(missing_ok=True)
        options = (*SMALL, "--resumable", "--retries", 9, "--array", "%1", "--param", "seed=1..3", *options)
        self.id = self.divvy.submit(*options, "--env", "RATE=first", *command("first"))
        self.task = f"{self.id}_0"
        self.await_runs(1)

    def runs(self, index=0):
        file = self.folder / f"runs.{self.id + index}"
        return file.read_text().splitlines() if file.exists() else []

    def shown(self, index=0):
        return self.divvy.ask("GET", f"/v1/jobs/{self.id + index}")[1]

    def await_state(self, state, index=0):
        until(lambda: self.shown(index)["state"] == state, f"task {index} is {state}")

    def await_runs(self, count, index=0):
        until(lambda: len(self.runs(index)) == count, f"run {count} of task {index} has begun")
        self.await_state("running", index)

    def fail(self, index=0):
        (self.folder / f"fail.{self.id + index}").touch()

    def enter(self, situation):
        """While it is moving or requeued, the task saves until finish_saving."""
        if situation == "paused":
            self.divvy.run("signal", "STOP", self.task)
        elif situation == "retrying":
            self.divvy.run("hold", self.task)
            self.fail()
            self.await_state("pending")
        else:
            (self.folder / "slow").touch()
            self.server.other() if situation == "moving" else self.divvy.run("requeue", self.task)
            until((self.folder / "saving").exists, "it saves")

    def finish_saving(self):
        (self.folder / "slow").unlink(missing_ok=True)

    def rest(self):
        """Leaves the task paused between two runs, and not held."""
        self.enter("paused")
        self.divvy.run("requeue", self.task)
        self.await_state("pending")
