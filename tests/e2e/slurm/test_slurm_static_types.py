"""`divvy slurm conf --diff` and `check` at a site with static slices. tests/slurm has the same with a real Slurm."""

import pytest

from slurm_site import DATABASE, Site

pytestmark = pytest.mark.slow

TYPE = "a100-sxm4-80gb_1g.10gb"
NODES = f"NodeName=a,b Gres=gpu:{TYPE}:7 Feature=ib\n"


@pytest.fixture
def site(box):
    box.machine.up("a100-80gb")
    box.divvy.start().run("pool", "gpu0", "slurm")
    box.divvy.run("mode", "gpu0", "auto")
    return Site(box)


@pytest.mark.parametrize("own", ["", "function slurm_cli_pre_submit() end\nreturn 0\n"])
def test_the_filter_comes_with_the_last_conversion_and_goes_with_divvy(site, own):
    site["slurm.conf"] = NODES + "CliFilterPlugins=syslog,lua\n" * bool(own)
    if own:
        site["cli_filter.lua"] = own
    notes = site.patch("a")
    assert "remaining static slices" in notes and "no gres/gpuutil and gres/gpumem" in notes
    assert f"type = '{TYPE}', profile = '1g.10gb', model = 'a100_80', state = 'static'" in site["job_submit.lua"]
    assert (site.etc / "cli_filter.lua").exists() == bool(own)

    assert ("Every machine" in site.patch("b")) != bool(own)
    assert site["slurm.conf"].count("Features=ib,divvy_model_a100_80\n") == 2 and "CliFilterPlugins=" in site["slurm.conf"]
    assert not {"cli_filter", "static_types"} & set(site.findings())
    site["cli_filter.lua"] = own
    assert "cli_filter" in site.findings()

    site.patch("a", "--remove")
    assert "'a100_80', state = 'translated'" in site["cli_filter.lua"]
    site.patch("b", "--remove")
    assert "divvy" not in site["slurm.conf"] and ("CliFilterPlugins" in site["slurm.conf"]) == bool(own)
    assert site["cli_filter.lua"] == own if own else not (site.etc / "cli_filter.lua").exists()


def test_an_untyped_request_means_a_slice_only_where_nothing_else_was_offered(site):
    site["slurm.conf"] = (NODES + "NodeName=c Gres=gpu:3g.40gb:2\nNodeName=plain Gres=gpu:1\nNodeSet=fast Feature=ib\n"
                          "PartitionName=one Nodes=fast Default=YES\nPartitionName=two Nodes=a,c\nPartitionName=all Nodes=ALL\n")
    site.patch("c")
    site.patch("a,b")
    for row in (f"'one', type = '{TYPE}', state = 'translated'", "'two', type = '*'", "'all', type = '*'", "default_partition = 'one'"):
        assert row in site["job_submit.lua"]
    site["slurm.conf"] = site["slurm.conf"].replace("Nodes=fast", "Nodes=fast,plain")
    assert "static_types" in site.findings()
    site.patch("a")
    assert f"'one', type = '{TYPE}', state = 'static'" in site["cli_filter.lua"]


def test_a_configless_site_gets_the_filter_once_slurm_can_distribute_it(site):
    site["slurm.conf"] = NODES + "SlurmctldParameters=enable_configless\n"
    assert "work only in sbatch" in site.patch("a,b") and "CliFilter" not in site["slurm.conf"]
    site.program("slurmd", "echo slurm 23.11.4")
    assert "Every machine" in site.patch("a")


def test_a_type_that_is_lost_is_named_and_a_row_can_be_added_by_hand(site):
    site["slurm.conf"] = "NodeName=a Gres=gpu:1g.10gb+me:1\n"
    assert "No node offers gpu:1g.10gb+me any more" in site.patch("a")
    row = "{ type = 'tiny', profile = '1g.10gb', model = 'a100_80'"
    site["job_submit.lua"] = site["job_submit.lua"].replace("static_types = {\n", f"static_types = {{\n{row} }},\n")
    site.patch("a")
    assert f"{row}, state = 'translated'" in site["cli_filter.lua"] and "divvy_model_a100_80" in site["slurm.conf"]


def test_a_unit_costs_no_more_than_it_did_in_any_type(site):
    prices = {f"GRES/gpu:{TYPE}=10,GRES/gpu:a100=70": 8.75, "GRES/gpu:a100=80,GRES/gpu:3g.40gb=20": 5,
              "GRES/gpu:t4=8,GRES/gpu:a100=72,GRES/gpu=8": 10, "GRES/gpu:big=16": 2}
    site["slurm.conf"] = DATABASE + NODES + "".join(
        f"PartitionName=p{i} TRESBillingWeights={weights}\n" for i, weights in enumerate([*prices, "GRES/unit=3,CPU=1"]))
    site.patch("a")
    for weights, price in prices.items():
        assert f"={weights},GRES/unit:mem={price}\n" in site["slurm.conf"]
    assert "=GRES/unit:mem=3,CPU=1\n" in site["slurm.conf"]


def test_a_minimum_is_a_fault_only_where_it_reaches_slices(site):
    site.limits("a;b|||||||||||gres/gpu=1")
    site["slurm.conf"] = DATABASE + NODES + "PartitionName=p QOS=a;b Nodes=b TRESBillingWeights=CPU=1,GRES/gpu=8\n"
    assert "MinTRES" not in site.patch("a")
    site["slurm.conf"] = site["slurm.conf"].replace("Nodes=b", "Nodes=ALL")
    assert site.findings()["minimum_blocks_slices"]["next"] == ["sacctmgr -i modify qos where name='a;b' set MinTRESPerJob=gres/gpu=-1"]
