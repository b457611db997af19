"""Warnings before a job's time limit. test_mail.py has the mail."""
import pytest

from clocks import Clock
from harness import run, until

RECORD = ("--on-time-warning", 'echo "$DIVVY_EVENT|$DIVVY_EXTEND_COMMAND|$DIVVY_REASON" >> warnings')
SLEEP = ("--", "sleep", "600")


class Warnings:
    def __init__(self, box, config=""):
        box.machine.up("rtx4090")
        box.divvy.configure(config + "driver_timeout: 1d\ncards: {default: {pool: queue}}\n")
        self.clock, self.file = Clock(box), box.folder / "warnings"
        self.divvy = box.divvy.start()

    def start(self, *options):
        job = self.divvy.submit("--gpus", "1", "--time", "100m", *RECORD, *options, *SLEEP)
        self.divvy.wait_state(job, "running")
        return job

    def lines(self):
        return [line.split("|") for line in self.file.read_text().splitlines()] if self.file.exists() else []

    def after(self, minutes, count):
        """Returns the command and the text of each warning so far, which must be `count`."""
        self.clock.move(minutes * 60)
        self.divvy.ask("GET", "/v1/status")  # wakes divvyd, whose timers do not see the moved clock

        def sent():
            jobs = self.divvy.ask("GET", "/v1/jobs")[1]["jobs"]
            return not any(job.get("notification") for job in jobs) and len(self.lines()) >= count

        until(sent, "the warnings are sent")
        lines = self.lines()
        assert [line[0] for line in lines] == ["time_warning"] * count
        return [line[1:] for line in lines]

    def run(self, command):
        run("sh", "-c", command, env=self.divvy.env)


@pytest.mark.smoke
def test_a_warning_comes_once_and_again_after_the_extension_that_it_names(box):
    warnings = Warnings(box, "limits: {running: 1}\n")
    divvy, job = warnings.divvy, warnings.start()
    warnings.after(70, count=0)
    divvy.kill()
    warnings.clock.move(10 * 60)
    divvy.start()
    [(command, text)] = warnings.after(0, count=1)
    assert command == f"divvy change {job} --time 2h30m" and text.endswith(f"To extend it: {command}")
    assert "% of its time limit of 1h40m" in text
    divvy.kill()
    divvy.start()
    warnings.after(5, count=1)
    warnings.run(command)
    warnings.after(25, count=1)
    assert warnings.after(10, count=2)[1][0] == f"divvy change {job} --time 3h45m"


@pytest.mark.slow
@pytest.mark.unsanitized  # there the supervisor is not static, so its clock would move too
def test_a_warning_offers_only_what_is_possible_and_each_attempt_gets_one(box):
    warnings = Warnings(box, "max_time: 2h\n")
    divvy, job = warnings.divvy, warnings.start()
    waiting = divvy.submit("--gpus", "1", "--time", "1h", *SLEEP)
    [(command, text)] = warnings.after(80, count=1)
    assert command == "" and f"It cannot be extended: gpu0 is reserved for #{waiting}" in text

    divvy.run("cancel", waiting)
    divvy.run("requeue", job)
    until(lambda: (seen := divvy.show(job))["attempt"] == 2 and seen["state"] == "running", "it runs again")
    command, text = warnings.after(0, count=2)[1]  # its supervisor's clock was not moved: it seems 80 minutes old
    assert command == f"divvy change {job} --time 2h" and "a job may run at most 2h" in text
