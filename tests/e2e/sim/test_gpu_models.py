"""Compute profiles, GPUs whose driver lists no profiles, the stub library, and what verify says of them."""
import json
import shutil

import pytest

import harness
from edited_gpu_model import UNKNOWN, probe_slice, start, up_modified


def promises(divvy):
    harness.until(lambda: not divvy.json("queue")["jobs"], "earlier jobs have released their GPUs")
    done = divvy.run("verify", "--json", check=False)
    return done.returncode, {one["id"]: one for one in json.loads(done.stdout)["promises"]}


@pytest.mark.parametrize("board, profile, count", [("h100-80gb-sxm", "1g.20gb", 26), ("b200-180gb", "1g.45gb", 30)])
def test_a_slice_has_all_multiprocessors_of_its_instance(box, board, profile, count):
    divvy = start(box, "auto", board)
    seen = probe_slice(divvy, profile)
    assert seen["multiprocessors"] == count and seen["devices"][0]["name"].endswith(f"MIG {profile}")
    assert promises(divvy)[1]["sees"]["result"] == "proved"


def test_verify_reports_a_slice_with_too_few_multiprocessors(box):
    up_modified(box, "h100-80gb-sxm", {r", \[1, 26, 1, rev1\]": ""})
    box.divvy.configure("cards: {default: {pool: queue, mode: auto}}\n")
    probe_slice(box.divvy.start(), "1g.20gb")
    status, found = promises(box.divvy)
    assert status == 16 and "sees 16 of its 26 multiprocessors" in found["sees"]["seen"]


def test_an_h20_is_partitioned_with_driver_535(box):
    divvy = start(box, "slices", "--driver", "535.161.08", "h20")
    assert probe_slice(divvy, "1g.12gb")["devices"][0]["name"] == "NVIDIA H20 MIG 1g.12gb"


def wait_for_profiles(divvy):
    harness.until(lambda: "1g.20gb" in divvy.run("profiles", check=False).stdout, "the profiles are known")


def test_profiles_without_a_board_file_are_queried_in_mode_auto(box):
    up_modified(box, "h100-80gb-sxm", UNKNOWN, "--driver", "535.161.08")
    box.divvy.configure("cards: {default: {pool: queue, mode: auto}}\n")
    wait_for_profiles(box.divvy.start())
    harness.until(lambda: not box.machine.status()["cards"][0]["mig_current"], "MIG is disabled again")
    assert probe_slice(box.divvy, "1g.20gb")["multiprocessors"] == 26
    assert box.divvy.said().count("enabling MIG to query") == 1


def test_a_gpu_that_needs_a_reset_is_queried_only_in_mode_slices(box):
    up_modified(box, "a100-80gb", UNKNOWN, "--driver", "535.161.08")
    box.divvy.configure("cards: {default: {pool: queue, mode: auto}}\n")
    refused = box.divvy.start().run("run", "--slice", "1g.20gb", "--", "true", check=False)
    assert refused.returncode and "divvy mode GPU slices" in " ".join(refused.stderr.split())
    box.divvy.run("mode", "gpu0", "slices")
    wait_for_profiles(box.divvy)
    assert probe_slice(box.divvy, "1g.20gb")["multiprocessors"] == 14


@pytest.mark.parametrize("directory, is_stub", [("stubs", True), ("lib", False)])
def test_the_stub_library_is_recognized_through_a_link(box, directory, is_stub):
    box.machine.up("t4").sim("answer", "all", "nvmlInit_v2=DRIVER_NOT_LOADED")
    library, link = box.folder / directory / "libnvidia-ml.so", box.folder / "libnvidia-ml.so.1"
    library.parent.mkdir()
    shutil.copy(box.machine.env["DIVVY_NVML"], library)
    link.symlink_to(library)
    shown = " ".join(box.divvy.run("doctor", env={"DIVVY_NVML": str(link)}, check=False).stdout.split())
    assert ("is the CUDA toolkit's stub" in shown) == is_stub
    assert not (is_stub and "modprobe" in shown)


def test_verify_does_not_fill_system_memory(box):
    divvy = start(box, "auto", "gb10")
    seen = json.loads(divvy.run("run", "--gpus", "1", "--", "divvy-probe", "--check").stdout)
    assert seen["taken_bytes"] == 256 << 20
    status, found = promises(divvy)
    assert (status, found["sees"]["result"], found["memory"]["result"]) == (17, "proved", "not proved")
    assert "system memory" in found["no-more"]["seen"]


def test_verify_does_not_fill_a_gpu_of_unknown_size(box):
    box.machine.up("rtx5090", "t4").sim("answer", "gpu0", "nvmlDeviceGetMemoryInfo=3", "nvmlDeviceGetMemoryInfo_v2=3")
    box.divvy.configure("cards: {default: {pool: queue}}\n")
    memory = promises(box.divvy.start())[1]["memory"]
    assert memory["parts"] == ["gpu1"]
    assert memory["not_proved"] == ["gpu0: it may use system memory, which is not safe to fill"]


def test_verify_says_that_a_cooperative_share_is_not_enforced(box):
    divvy = start(box, "whole", "rtx4090:2")
    divvy.run("mode", "gpu1", "shared")
    status, found = promises(divvy)
    assert (status, found["no-more"]["result"]) == (17, "not proved")
    assert found["no-more"]["seen"] == "not enforced by the driver for shares of gpu1: a share of 2.0 GiB took 3.0 GiB"
    assert not divvy.json("queue")["jobs"]
