"""Jobs are promised only memory that they can use."""
import json
import os

import pytest

GIB = 1 << 30


def start(box):
    box.divvy.configure("cards: {default: {pool: queue, mode: whole}}\n")
    return box.divvy.start()


def ram(divvy):
    return divvy.json("status")["node"]["mem_bytes"]


def put(root, path, text):
    (root / path).parent.mkdir(parents=True, exist_ok=True)
    (root / path).write_text(text)


def put_nodes(root):
    for node, cpus, gib in ((0, "0-35", 6), (1, "36-71", 4), (2, "", 96), (3, "", 0)):
        put(root, f"sys/devices/system/node/node{node}/cpulist", f"{cpus}\n")
        put(root, f"sys/devices/system/node/node{node}/meminfo", f"Node {node} MemTotal:   {gib << 20} kB\n")


def test_the_reserve_of_a_vgpu_is_no_fault_and_is_not_promised(box):
    box.machine.up("a2", "--vgpu", "guest:A2-4Q")
    divvy = start(box)
    promises = json.loads(divvy.run("verify", "--json", check=False).stdout)["promises"]
    assert [one["result"] for one in promises if one["id"] == "memory"] == ["proved"]
    for request in ("--gpu-mem 3900M", "--gpus 1 --gpu-mem 3900M"):
        refused = divvy.run("submit", *request.split(), "--", "true", check=False)
        assert refused.returncode != 0 and "with 3.5 GiB" in refused.stderr
    close = divvy.run("submit", "--gpu-mem", "3600M", "--", "true", check=False)
    assert "(3536 MiB for programs, not 3600)" in close.stderr
    assert "can use" not in divvy.run("run", "--gpu-mem", "3500M", "--", "divvy-probe", "--mem", "3300M").stderr
    assert "programs can use 3536 MiB" in divvy.run("run", "--gpu-mem", "4G", "--", "divvy-probe").stderr
    exact = divvy.run("submit", "--hold", "--gpu-mem", "4G", "--exact", "--", "true").stderr
    assert "3536 MiB of the GPU, less than --gpu-mem, despite --exact" in exact


def test_gpu_memory_is_not_offered_as_ram(box):
    put_nodes(box.machine.up("gh200-96gb").folder / "root")
    divvy = start(box)
    assert 9.49 * GIB < ram(divvy) <= 9.5 * GIB
    (finding,) = [one for one in divvy.json("doctor", check=False)["findings"]
                  if one["id"] == "gpu-memory-is-ram"]
    assert "96.0 GiB" in finding["what"] and "CDMM" in finding["why"]


def test_other_nodes_without_cpus_are_ram_but_a_container_limits_it(box):
    root = box.machine.up("t4").folder / "root"
    divvy = start(box)
    before = ram(divvy)
    put_nodes(root)
    put(root, "sys/fs/cgroup/memory.max", "max\n")
    divvy.stop()
    assert ram(divvy.start()) == before
    put(root, "sys/fs/cgroup/memory.max", f"{GIB}\n")
    divvy.stop()
    assert 0.94 * GIB < ram(divvy.start()) <= 0.95 * GIB


@pytest.mark.parametrize("files", [{"cpu.max": "{} 100000\n"},
                                   {"cpu/cpu.cfs_quota_us": "{}\n", "cpu/cpu.cfs_period_us": "100000\n"}], ids=["v2", "v1"])
def test_a_containers_cpu_quota_limits_the_cpus(box, files):
    root = box.machine.up("t4").folder / "root"
    for quota, cpus in ("max" if "cpu.max" in files else -1, len(os.sched_getaffinity(0))), (50000, 1):
        for name, text in files.items():
            put(root, f"sys/fs/cgroup/{name}", text.format(quota))
        divvy = start(box)
        assert divvy.json("status")["node"]["cpu_milli"] == cpus * 1000
        divvy.stop()
