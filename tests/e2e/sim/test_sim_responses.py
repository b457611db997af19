"""divvy-sim answer and the answers of board files, as a client of the libraries sees them."""

import pytest

from harness import SOURCE, run
from sim_client import ask


def test_a_code_applies_to_the_named_function_and_gpus(machine):
    both = "each('nvmlDeviceGetEnforcedPowerLimit') + each('nvmlDeviceGetPowerManagementLimit')"
    machine.sim("answer", "all", "nvmlDeviceGetEnforcedPowerLimit=NOT_SUPPORTED")
    machine.sim("answer", "gpu1", "nvmlDeviceGetEnforcedPowerLimit=4")
    assert ask(machine, both) == [3, 4, 0, 0]
    machine.sim("answer", "gpu0", "nvmlDeviceGetEnforcedPowerLimit=default")
    assert ask(machine, both) == [0, 4, 0, 0]
    machine.sim("answer", "gpu1", "nvmlDeviceGetHandleByIndex_v2=GPU_IS_LOST", "cuInit=SYSTEM_NOT_READY")
    assert ask(machine, "found") == [0, 15]
    assert [ask(machine, "cuda.cuInit(0)", CUDA_VISIBLE_DEVICES=gpu) for gpu in "01"] == [0, 802]
    machine.sim("answer", "all", "none")
    assert ask(machine, both) == [0, 0, 0, 0]


def test_a_missing_function_is_not_exported(machine):
    exported = "[hasattr(nvml, 'nvmlInit'), hasattr(cuda, 'cuMemAlloc_v2'), init]"
    machine.sim("answer", "all", "nvmlInit=missing", "cuMemAlloc_v2=missing")
    assert ask(machine, exported) == [False, False, 0]
    machine.sim("answer", "all", "nvmlInit=default")
    assert ask(machine, exported) == [True, False, 0]


def test_a_delay_blocks_the_call(machine):
    machine.sim("answer", "all", "cuInit=delay:3600000")
    assert run("timeout", "-sKILL", "--foreground", "0.5", "divvy-probe", env=machine.env,
               check=False).returncode == 137


@pytest.mark.parametrize("word, message", [
    ("nvmlDeviceGetNmae=3", "has no function nvmlDeviceGetNmae"), ("printf=3", "not the name of an NVML"),
    ("nvmlInit=REFUSED", "unknown answer 'REFUSED'"), ("nvmlInit", "FUNCTION=ANSWER"), ("cuInit=delay:-1", "delay")])
def test_a_bad_answer_changes_nothing(machine, word, message):
    done = machine.sim("answer", "all", "nvmlShutdown=3", word, check=False)
    assert done.returncode == 1 and message in done.stderr
    assert machine.status()["cards"][0]["answers"] == {}


def test_a_board_file_gives_answers_to_its_own_gpus(box):
    board = (SOURCE / "boards/t4.yaml").read_text() + "answers:\n  nvmlDeviceGetPowerUsage: "
    box.machine.env["DIVVY_BOARDS"] = f"{box.folder}:{SOURCE / 'boards'}"
    (box.folder / "t4.yaml").write_text(board + "REFUSED\n")
    assert f"t4.yaml:{len(board.splitlines())}:" in box.machine.sim("up", "t4", check=False).stderr
    (box.folder / "t4.yaml").write_text(board + "{code: NO_PERMISSION, delay_ms: 2}\n")
    machine = box.machine.up("l4", "t4")
    assert ask(machine, "each('nvmlDeviceGetPowerUsage')") == [0, 4]
    assert [card["answers"] for card in machine.status()["cards"]] == [
        {}, {"nvmlDeviceGetPowerUsage": "NO_PERMISSION,delay:2"}]
