"""What `divvy slurm check` says of limits, weights and priorities. tests/slurm/test_limits.py tries the advice."""

import pytest

from slurm_site import DATABASE, Site

ONLY_GPUS = "GRES/gpu=8"
WITH_CPUS = "CPU=1,GRES/gpu=64"


@pytest.fixture
def site(box):
    box.machine.up("a100-80gb:2")
    box.divvy.start().run("pool", "gpu1", "slurm")
    box.divvy.run("mode", "gpu1", "auto")
    return Site(box)


def adopt(site, weights, more=""):
    """Returns the notes of the patch."""
    site["gres.conf"] = "Name=gpu Type=a100 File=/dev/nvidia[0-1]\n"
    site["slurm.conf"] = (
        f"{DATABASE}NodeName=a CPUs=8 Gres=gpu:a100:2\nPartitionName=p Nodes=ALL TRESBillingWeights={weights}\n{more}"
    )
    return site.patch("a")


def advice(site, *limits):
    """For each GrpTRES, what the command sets and the explanation; None if it is not named."""
    rows = "\n".join(f"q{i}|{limit}||||||||||" for i, limit in enumerate(limits))
    site.program("sacctmgr", f"""[ "$3" != qos ] || echo '{rows}'""")
    found = dict.fromkeys(limits)
    for one in site.all_findings():
        if one["what"].startswith("GrpTRES="):
            setting = "".join(one["next"] or []).partition("GrpTRES=")[2]
            found[one["what"].split()[0].partition("=")[2]] = setting, one["why"] or ""
    return found


def test_billing_replaces_a_limit_where_only_gpus_are_billed(site):
    adopt(site, ONLY_GPUS)
    expected = {
        "gres/gpu=2": ("billing=16", ""),
        "gres/gpu=4,gres/gpu:a100=1": ("billing=8", ""),
        "gres/gpu=1,gres/mig=1": ("billing=8,gres/mig=-1", ""),
        "billing=17,gres/gpu=2": ("billing=16", ""),
        "billing=100000,gres/gpu=0": ("gres/unit:mem=0", ""),
        "billing=16,gres/gpu=2": None,
        "gres/gpu=0,gres/unit=1000": None,
        "gres/gpu:t4=1": None,
        "cpu=4": None,
    }
    assert advice(site, *expected) == expected
    for setting, why in advice(site, "gres/gpu:big=1", "gres/gpu:a10=1").values():
        assert setting == "" and "is meant for the GPUs that Divvy divides" in why


def test_other_advice_says_that_the_quota_doubles(site):
    for weights, more, limit in (
        (WITH_CPUS, "", "gres/gpu=2"),
        (WITH_CPUS, "", "billing=1000,gres/gpu=2"),
        (ONLY_GPUS, "PartitionName=cpu Nodes=b\nNodeName=b\n", "gres/gpu=2"),
        (ONLY_GPUS, "PriorityFlags=MAX_TRES\n", "gres/gpu=2"),
        (ONLY_GPUS, "NodeName=b Gres=gpu:t4:1\n", "gres/gpu:a100=2"),
    ):
        adopt(site, weights, more)
        setting, why = advice(site, limit)[limit]
        assert setting == "gres/unit:mem=16" and "doubles the quota" in why, (more, limit)


def test_no_slice_is_billed_nothing(site):
    assert "cost more than your plain GPUs" in adopt(site, "Mem=0.25G,GRES/gpu=1")
    assert "=Mem=0.25G,GRES/gpu=1,GRES/unit:mem=1\n" in site["slurm.conf"]
    larger = site.findings()["slices_overpriced"]["next"][0]
    assert larger == "TRESBillingWeights=Mem=2G,GRES/gpu=8,GRES/unit:mem=1"
    assert "set billing=24" in advice(site, "billing=3")["billing=3"][1]

    site["slurm.conf"] = site["slurm.conf"].replace("unit:mem=1\n", "unit:mem=0.125\n")
    assert {"slices_billed_nothing", "billing_miscounts_slices"} <= set(site.findings())
    site.patch("a")
    assert "GRES/unit:mem=1\n" in site["slurm.conf"]

    adopt(site, "GRES/gpu=16,GRES/mig:1g.10gb=2")
    assert "GRES/mig:1g.10gb=2,GRES/unit:mem=2\n" in site["slurm.conf"]


def test_a_priority_for_gpus_is_named(site):
    nodes = "NodeName=b[1-3] Gres=gpu:a100:1\n"  # so four plain GPUs, and one of Divvy's
    for flags, weight in (("", 1000), ("PriorityFlags=NO_NORMAL_TRES\n", 500)):
        adopt(site, ONLY_GPUS, f"{nodes}{flags}PriorityWeightTRES=CPU=10,GRES/gpu=4000\n")
        line = site.findings()["priority_misses_slices"]["next"][0]
        assert line == f"PriorityWeightTRES=CPU=10,GRES/gpu=4000,GRES/unit:mem={weight}"
    site["slurm.conf"] += f"{line}\n"
    assert "priority_misses_slices" not in site.findings()
