"""short_jobs.py - jobs that exit at once, or when the test releases them."""



def blocker(divvy, box, *what):
    """A job that runs until the file `go` is there."""
    job = divvy.submit(*what, "-o", "/dev/null", "--", "sh", "-c",
                       f"until [ -e {box.folder}/go ]; do sleep 0.05; done")
    divvy.wait_state(job, "running")
    return job


def let_go(box):
    (box.folder / "go").touch()


def submit(divvy, *what):
    return divvy.submit(*what, "-o", "/dev/null", "--", "true")


def at(done):
    """The card on which it ran; it did run."""
    assert done["state"] == "completed"
    (place,) = done["place"]
    return place["gpu"]
