"""Metrics at a site with Slurm, Kubernetes or dashboards for dcgm-exporter."""
import os

import pytest

import harness
from harness import until
from host import require, writable_mount
from prometheus_text import scrape, value


def start(box, gpus, pool, settings="dcgm_names: on\n"):
    box.machine.up(gpus)
    box.divvy.configure(f"{settings}mode_hold: 0s\ncards: {{default: {{pool: {pool}, mode: auto}}}}\n")
    divvy = box.divvy.start()
    until(lambda: rows(divvy, "divvy_card_info"), "the GPUs are seen")
    return divvy


def rows(divvy, name, **labels):
    return [row for row in scrape(divvy).get(name, ()) if labels.items() <= row[0].items()]


@pytest.mark.parametrize("kind, labels", [
    ("slurm", {"hpc_job": "815"}),
    ("kubernetes", {"namespace": "lab", "pod": "train-0", "container": "main"})])
def test_a_leased_slice_names_its_workload(box, kind, labels):
    divvy = start(box, "h100-80gb-sxm:1", kind)
    status, answer = divvy.ask("POST", "/v1/leases", {
        "holder": {"kind": kind, "id": "815", "name": "lab/train-0/main"},
        "request": {"kind": "slices", "profile": "2g.20gb", "count": 1}})
    assert status == 200, answer
    ((found, _),) = until(lambda: rows(divvy, "DCGM_FI_DEV_FB_USED", GPU_I_PROFILE="2g.20gb"), "the slice has a row")
    assert {key: found[key] for key in found.keys() & {"hpc_job", "namespace", "pod", "container"}} == labels
    assert value(scrape(divvy), "divvy_holder_info", profile="2g.20gb", **labels) == 1


@pytest.mark.slow
def test_a_slurm_job_on_a_whole_gpu_is_found_by_its_cgroup(box):
    require("cgroup v2")
    box.machine.up("a100-80gb:2")
    process = box.machine.program("train", gpu=1)
    cgroup = writable_mount("cgroup2") / f"test{os.getpid()}_slurmstepd.scope/job_77"
    cgroup.mkdir(parents=True)
    try:
        (cgroup / "cgroup.procs").write_text(str(process.pid))
        box.divvy.configure("dcgm_names: on\ncards: {default: {pool: slurm, mode: whole}}\n")
        divvy = box.divvy.start()
        for name in ("DCGM_FI_DEV_GPU_UTIL", "divvy_holder_info", "divvy_holder_memory_used_bytes"):
            found = until(lambda: rows(divvy, name, hpc_job="77"), "the job is named")
            assert [labels["gpu"] for labels, _ in found] == ["1"]
    finally:
        process.kill()
        process.wait()
        cgroup.rmdir()
        cgroup.parent.rmdir()
    until(lambda: not rows(divvy, "DCGM_FI_DEV_GPU_UTIL", hpc_job="77"), "the label ends with the job")


@pytest.mark.slow
def test_ecc_throttling_and_nvlink_are_exported(box):
    box.machine.up("a100-80gb:2")
    for fault in ("ecc:3", "hot", "nvswitch"):
        box.machine.sim("fault", "gpu1", fault)
    box.divvy.configure("dcgm_names: on\n")
    divvy = box.divvy.start()
    until(lambda: [round(rate) for _, rate in rows(divvy, "DCGM_FI_DEV_NVLINK_BANDWIDTH_TOTAL")] == [2],
          "both directions of the one linked GPU add up", every=0.3)
    page = {name.removeprefix("DCGM_FI_DEV_"): [v for _, v in found] for name, found in scrape(divvy).items()}
    assert page["ECC_DBE_VOL_TOTAL"] == page["ECC_DBE_AGG_TOTAL"] == [0, 3]
    assert page["ECC_SBE_VOL_TOTAL"] == page["POWER_VIOLATION"] == [0, 0]
    assert [ns > 0 for ns in page["THERMAL_VIOLATION"]] == [False, True]
    assert page["NVLINK_REPLAY_ERROR_COUNT_TOTAL"] == [0]
    assert "RETIRED_DBE" not in page


def test_a_counters_file_selects_series_and_a_bad_one_loses_none(box):
    file = box.folder / "counters.csv"
    file.write_text("DCGM_FI_DEV_FB_CAPACITY_BYTES, gauge, Size\nDCGM_EXP_P2P_STATUS, gauge, P2P\n", "utf-8-sig")
    divvy = start(box, "a100-80gb:1", "off", f"dcgm_counters: {file}\ndcgm_host_label: hostname\n")
    page = scrape(divvy)
    assert [name for name in page if name.startswith("DCGM")] == ["DCGM_FI_DEV_FB_CAPACITY_BYTES"]
    assert value(page, "DCGM_FI_DEV_FB_CAPACITY_BYTES", hostname=os.uname().nodename) == 80 << 30
    checked = harness.run(harness.PROGRAMS / "divvyd", "--check", env=divvy.env).stdout
    assert "does not export DCGM_EXP_P2P_STATUS;" in checked
    for damage, warning in ((lambda: file.write_text("\nDCGM_FI_DEV_FB_USED\n"), "counters.csv:2: expected three"),
                            (file.unlink, "No such file"), (lambda: os.mkfifo(file), "not a regular file")):
        damage()
        assert warning in " ".join(divvy.run("status").stdout.split())
        assert "DCGM_FI_DEV_GPU_TEMP" in scrape(divvy)


def test_only_a_successful_slurm_sync_advances_its_timestamp(box):
    divvy = start(box, "a100-80gb:1", "slurm")
    name, site = "divvy_slurm_sync_timestamp_seconds", box.folder / "slurm"
    site.mkdir()
    (site / "slurm.conf").write_text("NodeName=n1 Gres=gpu:1\n")

    def sync(slurm_status):
        for command in ("scontrol", "squeue", "sinfo"):
            harness.write_program(site / command, f"#!/bin/sh\nexit {slurm_status}\n")
        divvy.run("slurm", "sync", "--once", "--node", "n1", "--dir", site, check=not slurm_status,
                  env={"PATH": f"{site}:{divvy.env['PATH']}"})
        return value(scrape(divvy), name)

    assert sync(1) == 0
    assert sync(0) > 1000
    os.utime(divvy.root / "run/divvy/slurm-sync", (1000, 1000))
    assert sync(1) == 1000
    assert sync(0) > 1000
    divvy.run("pool", "gpu0", "off")
    until(lambda: name not in scrape(divvy), "a node without Slurm needs no sync")


@pytest.mark.parametrize("pool, faults", [
    ("off", ("lost", "hang", "xid:79", "lost")),
    ("slurm", ("xid:119", "xid:95", "lost", "remap-failed")),
    ("queue", ("xid:79", "xid:119", "hang", "lost"))])
@pytest.mark.slow
def test_more_failed_gpus_never_end_a_warning(box, pool, faults):
    divvy = start(box, "a100-80gb:4", pool, "driver_timeout: 2s\n")

    def warned():
        """The GPUs that DivvyCardIll and DivvyCardUndecided select."""
        page = scrape(divvy)
        ill = [row for row in page.get("divvy_health_problem", ()) if row[0]["state"] in ("sick", "lost")]
        return {int(labels["gpu"]) for labels, _ in ill + page.get("divvy_card_undecided", [])}

    def joins(gpu):
        now = warned()
        assert now >= set(range(gpu))
        return gpu in now

    for gpu, fault in enumerate(faults):
        box.machine.sim("fault", f"gpu{gpu}", fault)
        until(lambda: joins(gpu), f"gpu{gpu} has a warning", every=0.1)


def test_a_restart_keeps_the_warning_for_a_lost_gpu_of_pool_off(box):
    divvy = start(box, "a100-80gb:2", "off")
    box.machine.sim("fault", "gpu0", "lost")
    until(lambda: "XID 79" in divvy.said() and rows(divvy, "divvy_health_problem", state="lost"), "it is lost")
    divvy.stop()
    divvy.start()
    assert value(scrape(divvy), "divvy_health_problem", gpu="0", state="lost") == 1


def test_the_host_label_names_the_node_of_a_pod(box):
    box.machine.up("t4:1")
    divvy = box.divvy.start(env={"NODE_NAME": "gpu07.example"})
    (labels, _), = scrape(divvy, "/metrics?dcgm=1")["DCGM_FI_DEV_FB_TOTAL"]
    assert labels["Hostname"] == "gpu07.example"


def lease_to(divvy, kind, name, part):
    status, answer = divvy.ask("POST", "/v1/leases", {"holder": {"kind": kind, "id": name, "name": name}, "part": part})
    assert status == 200, answer
    return answer


def test_pods_count_in_usage_and_report_but_not_in_fair_share(box):
    divvy = start(box, "a100-80gb:3", "kubernetes")
    leases = [lease_to(divvy, "kubernetes", name, f"gpu{gpu}") for gpu, name in enumerate(("lab/train/main", "lab/eval", "time-slicing"))]
    divvy.stop()
    divvy.start()
    for lease in leases:
        assert divvy.ask("DELETE", f"/v1/leases/{lease['id']}")[0] == 200
    for by, expected in ("user", {"k8s/lab": 2, "kubernetes": 1}), ("account", {"kubernetes": 3}):
        lines = divvy.json("usage", "--by", by)["lines"]
        assert {line["key"]: line["parts"] for line in lines} == expected
    assert "k8s/lab" in divvy.run("usage", "--user", "k8s/lab").stdout
    assert divvy.json("report")["total"]["held_gpu_hours"] > 0
    assert "k8s" not in divvy.run("shares").stdout
