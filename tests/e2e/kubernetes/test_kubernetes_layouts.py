"""A layout changes while pods run: they leave room for it, and the checks explain a change that waits."""

import json
import subprocess

import pytest

import harness
from device_plugin import LARGE, PLUGIN, SMALL, Plugin, kubelet, leases  # noqa: F401
from harness import until

pytestmark = pytest.mark.skipif(
    not PLUGIN.exists(), reason="divvy-device-plugin was not built: nghttp2 or protobuf-c is missing"
)

NODE = {
    "metadata": {"name": "gpu01", "labels": {}},
    "status": {"allocatable": {}, "nodeInfo": {"kubeletVersion": "v1.34.3"}},
}


def layout(box, slices):
    path = box.folder / "layout.yaml"
    path.write_text(f"gpus: [{{gpu: all, mode: slices, slices: {slices}}}]\n")
    return path


@pytest.fixture
def serve(box, kubelet):
    """Starts divvyd and the plugin on A100s with these slices, and waits for `count` of `resource`."""
    plugin = Plugin(box)

    def start(slices, resource, count, gpus=1):
        box.machine.up(f"a100-80gb:{gpus}")
        box.divvy.configure("gpus: {default: {pool: kubernetes}}\ncdi: on\n")
        box.divvy.start()
        box.divvy.run("layout", "apply", "--yes", layout(box, slices))
        plugin.start()
        until(lambda: kubelet.counts(resource) == (count, count), "the kubelet knows the slices")

    yield start
    if plugin.process:
        plugin.stop()


def run_pod(kubelet, name, resource):
    kubelet.admit(name, resource)
    kubelet.start(name)


def findings(box, *command):
    done = box.divvy.run("--json", *command, check=False)
    return {one["id"]: one for one in json.loads(done.stdout)["findings"]}


def test_three_small_pods_leave_half_of_the_gpu_free(box, kubelet, serve):
    serve("{1g.10gb: 7}", SMALL, 7)
    for i in range(3):
        run_pod(kubelet, f"ml/small{i}", SMALL)
    held = leases(box.divvy)
    box.divvy.run("layout", "apply", "--yes", layout(box, "{1g.10gb: 3, 4g.40gb: 1}"))
    until(lambda: kubelet.counts("nvidia.com/mig-4g.40gb") == (1, 1), "the large slice is offered")
    assert len(held) == 3 and leases(box.divvy) == held


def test_a_busy_gpu_does_not_keep_the_layout_from_an_idle_one(box, kubelet, serve):
    serve("{2g.20gb: 3}", LARGE, 6, gpus=2)
    run_pod(kubelet, "ml/chat", LARGE)
    done = box.divvy.run("layout", "apply", "--yes", layout(box, "{1g.10gb: 7}"), check=False)
    assert done.returncode != 0 and "ml/chat" in done.stdout
    until(lambda: (kubelet.counts(SMALL)[1], kubelet.counts(LARGE)[1]) == (7, 3), "only the idle GPU has changed")


def test_both_checks_name_the_pod_that_a_layout_waits_for_and_the_way_out(box, kubelet, serve):
    serve("{2g.20gb: 3}", LARGE, 3)
    run_pod(kubelet, "ml/chat", LARGE)
    (box.folder / "node").write_text(json.dumps(NODE))
    check = "kubernetes", "check", "--kubelet", box.folder / "kubelet", "--node=gpu01", "--input", box.folder / "node"
    apply = "layout", "apply", "--yes", layout(box, "{1g.10gb: 7}")

    refused = box.divvy.run(*apply, check=False)
    assert refused.returncode != 0 and "ml/chat" in refused.stdout
    until(lambda: kubelet.counts(LARGE) == (3, 3), "without --wait, the slices stay in service")
    assert "layout-waits" not in findings(box, *check)

    with subprocess.Popen(
        [harness.PROGRAMS / "divvy", *apply, "--wait"], env=box.divvy.env, stderr=subprocess.PIPE, text=True
    ) as waiting:
        try:
            until(lambda: kubelet.counts(LARGE)[1] == 0, "the slices are withdrawn")
        finally:
            waiting.kill()
        assert "divvy layout stop" in waiting.stderr.read()
    for command in check, ("doctor",):
        finding = findings(box, *command)["layout-waits"]
        assert finding["severity"] == "trouble" and "ml/chat" in finding["why"]
    (way_out,) = finding["next"]
    box.divvy.run(*way_out.removeprefix("sudo ").split()[1:])
    until(lambda: kubelet.counts(LARGE) == (3, 3), "the slices are back")
    run_pod(kubelet, "ml/second", LARGE)
    assert "layout-waits" not in findings(box, *check)


def test_a_layout_that_waits_for_a_job_is_only_advice(box):
    box.machine.up("a100-80gb:1")
    box.divvy.configure("gpus: {default: {pool: queue}}\n")
    box.divvy.start()
    job = box.divvy.submit("--gpus", "1", "--name", "training", "--", "sleep", "600")
    until(lambda: box.divvy.show(job)["state"] == "running", "the job runs")
    request = {"text": layout(box, "{1g.10gb: 7}").read_text(), "wait": True, "agreed": True}
    assert box.divvy.ask("POST", "/v1/layout", request)[0] < 300
    finding = findings(box, "doctor")["layout-waits"]
    assert finding["advice"] and "training" in finding["why"]
