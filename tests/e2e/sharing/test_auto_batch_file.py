"""--gpu-mem auto for the lines of a batch file."""


def test_a_batch_file_is_told_that_auto_does_not_share_its_lines(box, divvy):
    def notes(*lines):
        (box.folder / "jobs").write_text("\n".join(lines))
        return divvy.run("submit", "--hold", "--gpu-mem", "auto", "--batch", box.folder / "jobs").stderr

    divvy.run("pool", "all", "queue")
    assert notes("true 1", "true 2", "--array 1-4 -- true").count("so 2 jobs get whole GPUs") == 1
    assert "separately" not in notes("true", "--array 1-4 -- true", "--gpu-mem 5G -- true")
