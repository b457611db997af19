"""What the Tab key offers in bash."""
import pytest

import harness


@pytest.fixture
def tab(divvy):
    """The words that a line may go on with; the last word is the one that is typed."""
    def offered(*line):
        words = " ".join(f"'{word}'" for word in ("divvy", *line))
        done = harness.run("bash", "-c", f"source {harness.SOURCE}/dist/completion/divvy; COMP_WORDS=({words}); "
                           f"COMP_CWORD={len(line)}; _divvy; printf '%s\\n' \"${{COMPREPLY[@]}}\"", env=divvy.env)
        return done.stdout.split()
    return offered


def test_verbs_options_and_jobs(divvy, tab):
    assert tab("can") == ["cancel"] and {"submit", "change", "--host"} < set(tab(""))
    assert tab("slu") == ["slurm"] and tab("submit", "--gpu-c") == ["--gpu-compute"]
    assert tab("--root", "/tmp", "lay") == ["layout"]
    jobs = [str(divvy.submit("--hold", "--", "true")) for _ in range(2)]
    assert tab("change", "") == tab("show", "") == jobs
    assert tab("submit", "train") == []  # bash offers files then
