"""What `divvy slurm check` says of limits, weights and priorities. tests/long/slurm/test_limits.py tries the advice."""

import pytest

from slurm_site import DATABASE, ROOT_ROWS, Site

ONLY_GPUS = "GRES/gpu=8"
WITH_CPUS = "CPU=1,GRES/gpu=64"


@pytest.fixture
def site(box):
    box.machine.up("a100-80gb:2")
    box.divvy.start().run("pool", "gpu1", "slurm")
    box.divvy.run("mode", "gpu1", "auto")
    return Site(box)


def adopt(site, weights, more="", gpu_type="a100"):
    """Returns the notes of the patch."""
    site["gres.conf"] = f"Name=gpu Type={gpu_type} File=/dev/nvidia[0-1]\n"
    site["slurm.conf"] = (
        f"{DATABASE}NodeName=a CPUs=8 Gres=gpu:{gpu_type}:2\n"
        f"PartitionName=p Nodes=ALL TRESBillingWeights={weights}\n{more}"
    )
    return site.patch("a")


def advice(site, *limits):
    """For each GrpTRES, what the command sets and the explanation; None if it is not named."""
    rows = "\n".join(f"q{i}|{limit}||||||||||" for i, limit in enumerate(limits))
    site.limits(rows)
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


@pytest.mark.slow
def test_a_priority_for_gpus_is_named(site):
    nodes = "NodeName=b[1-3] Gres=gpu:a100:1\n"  # so four plain GPUs, and one of Divvy's
    for flags, weight in (("", 1000), ("PriorityFlags=NO_NORMAL_TRES\n", 500)):
        adopt(site, ONLY_GPUS, f"{nodes}{flags}PriorityWeightTRES=CPU=10,GRES/gpu=4000\n")
        line = site.findings()["priority_misses_slices"]["next"][0]
        assert line == f"PriorityWeightTRES=CPU=10,GRES/gpu=4000,GRES/unit:mem={weight}"
    site["slurm.conf"] += f"{line}\n"
    assert "priority_misses_slices" not in site.findings()


def test_a_priority_by_type_is_that_of_the_own_model(site):
    weights = "PriorityWeightTRES=GRES/gpu=400,GRES/gpu:a100=1000,GRES/gpu:h100=9000"
    adopt(site, ONLY_GPUS, f"NodeName=b Gres=gpu:h100:3\n{weights}\n")
    assert site.findings()["priority_misses_slices"]["next"][0] == f"{weights},GRES/unit:mem=1100"


def test_a_type_of_any_name_keeps_its_price_and_its_limit(site):
    adopt(site, "GRES/gpu:Ampere=80,GRES/gpu:t4=8", gpu_type="Ampere")
    assert "GRES/unit:mem=10\n" in site["slurm.conf"]
    assert advice(site, "gres/gpu:ampere=1")["gres/gpu:ampere=1"][0] == "gres/unit:mem=8"


def test_a_limit_on_a_geforce_type_is_named(box):
    box.machine.up("rtx4090:2")
    box.divvy.start().run("pool", "gpu0", "gpu1", "slurm")
    box.divvy.run("mode", "gpu0", "gpu1", "shared")
    site = Site(box)
    site["slurm.conf"] = f"{DATABASE}NodeName=a CPUs=8 Gres=gpu:2\nPartitionName=p Nodes=ALL\n"
    site.patch("a", "--all-requests")
    setting, why = advice(site, "gres/gpu:rtx4090=1")["gres/gpu:rtx4090=1"]
    assert setting == "gres/unit:mem=8" and "doubles" not in why  # no plain GPU is left


def test_the_settings_for_another_model_do_not_cover_this_one(site):
    adopt(site, "GRES/gpu:a30=16,GRES/gpu:a100=80,GRES/unit:mem=4", "NodeName=b Gres=gpu:a30:4\n")
    assert "cost 32 instead of 80" in site.findings()["slices_underpriced"]["what"]
    limits = "gres/gpu:a100=1,gres/gpu:a30=4,gres/unit:mem="
    found = advice(site, f"{limits}16", f"{limits}8", f"{limits}1000", "gres/gpu:a100=0")
    assert [one and one[0] for one in found.values()] == ["gres/unit:mem=8", None, None, "gres/unit:mem=0"]
    assert "all models together" in found["gres/gpu:a100=0"][1]


def test_all_partitions_get_the_same_factor(site):
    adopt(site, "GRES/gpu=4", "PartitionName=cheap Nodes=ALL TRESBillingWeights=GRES/gpu=0.5\n")
    assert [one["next"][0] for one in site.all_findings() if one["id"] == "slices_overpriced"] == [
        "TRESBillingWeights=GRES/gpu=64,GRES/unit:mem=8",
        "TRESBillingWeights=GRES/gpu=8,GRES/unit:mem=1",
    ]


def test_a_qos_is_named_if_a_job_on_this_node_can_have_it(site):
    adopt(site, ONLY_GPUS, "NodeName=b\nPartitionName=other Nodes=b QOS=Lab\n")
    conf = site["slurm.conf"]
    for granted, own, named in (("", "", False), ("+lab", "", True), ("lab", "AllowQos=normal", False)):
        site["slurm.conf"] = conf.replace("Nodes=ALL", f"Nodes=ALL {own}")
        site.limits("lab|gres/gpu=1", f"{ROOT_ROWS}\nc|x|||{granted}||||||")
        assert ("limit_misses_slices" in site.findings()) == named, (granted, own)


def test_hidden_associations_are_not_taken_for_none(site):
    adopt(site, ONLY_GPUS)
    assert "limits_unread" not in site.findings()
    site.limits(associations="c|root|||normal||||||\nc|lab|alice||||||||")
    assert "limits_unread" in site.findings()
