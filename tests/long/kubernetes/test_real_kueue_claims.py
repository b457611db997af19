"""examples/kueue-*.yaml with real Kueue and the DRA driver, which creates the teams' slices on demand."""

import pytest

import kueue
from cluster import has_claims
from kueue import A, B, OVER_QUOTA
from teams import DRIVER, FULL, GPU, HALF, SMALL, claiming, devices, pod_spec, teams_cluster

pytestmark = [
    pytest.mark.skipif(
        not has_claims() or not DRIVER.exists(),
        reason="tests/long/kubernetes starts this, for 1.34 and with a build that has the driver",
    ),
    pytest.mark.skipif(kueue.MISSING, reason=kueue.REASON),
]


@pytest.fixture(scope="module")
def site():
    with teams_cluster(DRIVER) as cluster, cluster.serving(DRIVER, [{"mode": "whole"}] * 2 + [{"mode": "slices"}] * 2):
        kueue.start(cluster)
        yield cluster


@pytest.fixture
def cluster(site):
    yield site
    kueue.reset(site)


def submit_claim(cluster, team, name, *classes):
    cluster.add(team, "ResourceClaimTemplate", name, {"spec": devices(*classes)})
    cluster.add(team, "Job", name, claiming(resourceClaimTemplateName=name))


def test_names_and_claims_stay_within_the_quota(cluster):
    kueue.forbid_borrowing(cluster, A)
    cluster.add(A, "Job", "full", pod_spec(FULL))
    submit_claim(cluster, A, "whole", "divvy-gpu")
    cluster.wait_running(A, "full", "whole")

    implicit = "deviceclass.resource.kubernetes.io/divvy-mig-1g.10gb"
    for name, resource in {"gpu": GPU, "small": SMALL, "media": f"{SMALL}.me", "implicit": implicit}.items():
        cluster.add(A, "Job", name, pod_spec(resource))
    submit_claim(cluster, A, "second", "divvy-gpu")
    submit_claim(cluster, A, "slice", "divvy-mig-1g.10gb")
    submit_claim(cluster, A, "any", "divvy-mig")
    submit_claim(cluster, A, "first", "divvy-mig-3g.40gb", "divvy-gpu")
    cluster.add(A, "ResourceClaim", "named", devices("divvy-gpu"))
    cluster.add(A, "Pod", "named", claiming(resourceClaimName="named"))
    kueue.wait_held_back(
        cluster,
        A,
        {
            **dict.fromkeys(("gpu", "small", "media", "second"), OVER_QUOTA),
            "implicit": "unavailable",
            "slice": "not mapped",
            "any": "not mapped",
            "first": "FirstAvailable",
            "named": "resource claims",
        },
    )
    assert cluster.running(A) == ["full", "whole"]


def test_a_team_gets_its_share_back_as_another_profile(cluster):
    everything = {"whole0": GPU, "whole1": GPU, "full0": FULL, "full1": FULL}
    for name, resource in everything.items():
        cluster.add(B, "Job", name, pod_spec(resource))
    cluster.wait_running(B, *everything)
    share = {"whole": GPU, "half0": HALF, "half1": HALF}
    for name, resource in share.items():
        cluster.add(A, "Job", name, pod_spec(resource))
    cluster.wait_running(A, *share)
    assert [name[:-1] for name in cluster.running(B)] == ["full", "whole"]


def test_claims_for_slices_can_count_by_their_memory(cluster):
    resources = kueue.shipped_configuration()["resources"]
    resources["deviceClassMappings"] += kueue.page_block("- name: divvy/mig-memory")
    kueue.restart_with(cluster, resources)
    try:
        kueue.forbid_borrowing(cluster, A)
        cluster.add(A, "Job", "name", pod_spec(HALF))
        submit_claim(cluster, A, "claim", "divvy-mig-3g.40gb")
        cluster.wait_running(A, "name", "claim")
        submit_claim(cluster, A, "small", "divvy-mig-1g.10gb")
        kueue.wait_held_back(cluster, A, {"small": f"{OVER_QUOTA} unused quota for divvy/mig-memory"})
    finally:
        kueue.restart_with(cluster, kueue.shipped_configuration()["resources"])
