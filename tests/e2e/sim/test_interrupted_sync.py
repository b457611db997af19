"""A process that is killed while it changes the simulated machine leaves no lasting damage."""


def test_the_next_change_repairs_an_empty_capability_file(box):
    box.machine.up("h100-80gb-sxm")
    box.divvy.configure("gpus: {default: {pool: queue, mode: auto}}\n")
    divvy = box.divvy.start()
    request = "--slice", "1g.10gb", "--cpus", "0.1", "--mem", "100M", "--", "sleep", "600"
    divvy.wait_state(divvy.submit(*request), "running")
    (file,) = (box.machine.folder / "root/proc/driver/nvidia/capabilities").glob("gpu*/mig/gi*/ci*/access")
    text = file.read_text()
    file.unlink()
    file.touch(0o444)
    divvy.wait_state(divvy.submit(*request), "running")
    assert "DeviceFileMinor" in text and file.read_text() == text
