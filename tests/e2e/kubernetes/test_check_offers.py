"""`divvy kubernetes check` on a node that works, but withholds devices or lets a quota be exceeded."""

import json

import pytest

import harness
import host
from earlier_manager import slices

NODE = {
    "metadata": {"name": "gpu01", "labels": {"nvidia.com/mig.strategy": "single"}},
    "status": {"allocatable": {"nvidia.com/gpu": "2"}, "nodeInfo": {"kubeletVersion": "v1.35.0"}},
}


@pytest.fixture
def check(box):
    """Runs the check as the child of a mock plugin. gpu0 has slices of another manager, and gpu1 is whole."""
    host.require("PID namespaces")  # the check would find the plugins of other tests
    box.machine.up("a100-80gb:2")
    for profile in ("3g.40gb", "1g.10gb", "1g.10gb"):
        box.divvy.run("slice", "create", "--yes", "gpu0", profile, env={"DIVVY_ROOT": str(box.folder / "earlier")})
    box.divvy.configure("gpus: {default: {pool: kubernetes}}\ncdi: on\n")
    box.divvy.start()

    def run(plugin, *options, **env):
        mock = box.folder / plugin
        mock.write_text('#!/bin/sh\nenv -u NODE_NAME "$@" || true\n')  # the check must get the name from the plugin
        mock.chmod(0o755)
        done = harness.run(
            *("unshare", "--pid", "--fork", "--mount-proc", mock, box.divvy.client, "--json", "kubernetes", "check"),
            *("--kubelet", box.folder, *options),
            env={**box.divvy.env, "PATH": f"{box.folder}:{box.divvy.env['PATH']}", "NODE_NAME": "gpu01", **env},
        )
        return {finding["id"]: finding for finding in json.loads(done.stdout)["findings"]}

    return run


def as_input(box, *objects):
    (box.folder / "input").write_text("\n# metrics\n".join(map(json.dumps, objects)))
    return "--input", box.folder / "input"


def test_single_names_the_omitted_devices(box, check):
    found = check("divvy-device-plugin", *as_input(box, NODE))
    assert found["single-omits"]["what"].endswith(": 3g.40gb (1), whole GPUs (1)")
    assert "single-omits" not in check("divvy-device-plugin", *as_input(box, NODE), MIG_STRATEGY="mixed")


def test_old_slices_are_reported_while_they_block_slices_on_demand(box, check):
    def finding(plugin, **env):
        return check(plugin, *as_input(box, NODE), **env).get("old-slices")

    offer = {"kind": "kubernetes", "parts": list(slices(box).values()), "for_ms": 600_000}
    assert box.divvy.ask("POST", "/v1/offers", offer)[0] == 200, "as the device plugin does"
    box.divvy.run("mode", "gpu0", "slices")
    assert not finding("divvy-device-plugin")
    (command,) = finding("divvy-device-plugin", CUT_AFTER="60")["next"]
    box.divvy.run(*command.removeprefix("sudo divvy ").split())
    assert not finding("divvy-device-plugin", CUT_AFTER="60")
    assert "kubelet" in finding("divvy-dra-driver")["why"]  # this mock never asks it


def test_quotas_come_from_the_input_or_from_kubectl(box, check):
    def quota(namespace, resource):
        return {"metadata": {"namespace": namespace}, "spec": {"hard": {f"requests.{resource}": "1"}}}

    quotas = {"items": [*(quota(f"cpu-{i}", "cpu") for i in range(2000)), quota("vision", "nvidia.com/gpu")]}
    (box.folder / "quotas").write_text(json.dumps(quotas))
    (box.folder / "kubectl").write_text(
        f"#!/bin/sh\ncase $* in *resourcequotas*) cat '{box.folder}/quotas';; *) printf 'v1.35.0\\n{{}}';; esac\n"
    )
    (box.folder / "kubectl").chmod(0o755)
    for options in as_input(box, NODE, quotas), ():
        finding = check("divvy-dra-driver", *options)["quota-escaped"]
        assert "divvy-mig-7g.80gb" in finding["why"]
        assert finding["next"] == ["kubectl -n vision describe resourcequotas"]


def test_a_pending_pod_is_reported_if_no_node_advertises_its_profile(box, check):
    nodes = (
        "Node   map[cpu:2 nvidia.com/mig-1g.10gb:7 nvidia.com/mig-3g.40gb:0]\n"
        "Node   map[cpu:2 nvidia.com/mig-2g.20gb:3]\n"
    )
    pods = (
        "Pod   ml   queued   map[nvidia.com/mig-2g.20gb:1]\n"
        "Pod   ml   plain    <none>\n"
        "Pod   ml   zero     map[example.com/nic:1 nvidia.com/gpu:0]\n"
        "Pod   ml\n"
        "Pod   ml   train    map[cpu:1],map[cpu:1 nvidia.com/mig-3g.40gb:1]\n"
    )
    (box.folder / "nodes").write_text(nodes)
    (box.folder / "pods").write_text(pods)
    (box.folder / "kubectl").write_text(
        f"#!/bin/sh\ncase $3 in nodes | pods) cat '{box.folder}'/$3;; *) printf 'v1.35.0\\n{{}}';; esac\n"
    )
    (box.folder / "kubectl").chmod(0o755)
    (box.folder / "input").write_text(f"{json.dumps(NODE)}\n{nodes}\n{pods}")
    for options in ("--input", box.folder / "input"), ():
        finding = check("divvy-device-plugin", *options)["not-advertised"]
        assert finding["advice"] and "ml/train waits for nvidia.com/mig-3g.40gb" in finding["what"]
        assert "nvidia.com/mig-1g.10gb, nvidia.com/mig-2g.20gb." in finding["why"]
    assert "not-advertised" not in check("divvy-device-plugin", CUT_AFTER="60")
    assert "not-advertised" not in check("divvy-dra-driver")
    (box.folder / "pods").write_text(pods.replace("3g.40gb", "1g.10gb"))
    assert "not-advertised" not in check("divvy-device-plugin")
