"""A resubmitted job is the next run of one that failed, and keeps its connections."""


def test_a_failed_task_names_its_latest_run(divvy, box):
    array = divvy.submit("--array", "0-1", "--chdir", box.folder, "--", "sh", "-c", "[ $DIVVY_ARRAY_INDEX = 0 ] || [ -e fixed ]")
    divvy.run("wait", array, check=False)
    second = divvy.submit("--again", f"{array}_1")
    divvy.wait(second)
    (box.folder / "fixed").touch()
    third = divvy.submit("--again", second)
    assert divvy.wait(third)["copy_of"] == second
    listed = {job["id"]: job.get("rerun") for job in divvy.json("queue", "--ended")["jobs"]}
    latest = {"id": third, "state": "completed"}
    assert listed == {array: None, array + 1: latest, second: latest, third: None}
    assert divvy.show(array + 1)["rerun"] == latest
