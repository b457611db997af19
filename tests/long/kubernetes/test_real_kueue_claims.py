"""examples/kueue-*.yaml with real Kueue and the DRA driver: names and claims share one quota."""

import pytest

import kueue
from cluster import has_claims
from kueue import A, B, OVER_QUOTA
from teams import DRIVER, GPU, HALF, SMALL, claiming, devices, pod_spec, teams_cluster

pytestmark = [
    pytest.mark.skipif(
        not has_claims() or not DRIVER.exists(),
        reason="tests/long/kubernetes starts this, for 1.34 and with a build that has the driver",
    ),
    pytest.mark.skipif(kueue.MISSING, reason=kueue.REASON),
]


@pytest.fixture(scope="module")
def site():
    with teams_cluster(DRIVER) as cluster, cluster.serving(DRIVER, kueue.page_block("gpu: gpu3")["gpus"]):
        cluster.create_namespaces(*kueue.TEAMS)
        kueue.start(cluster)
        yield cluster


@pytest.fixture
def cluster(site):
    kueue.apply_queues(site)
    yield site
    kueue.reset(site)


def submit_claim(cluster, team, name, *classes):
    cluster.add(team, "ResourceClaimTemplate", name, {"spec": devices(*classes)})
    cluster.add(team, "Job", name, claiming(resourceClaimTemplateName=name))


def test_names_and_claims_stay_within_the_quota(cluster):
    kueue.forbid_borrowing(cluster, A)
    cluster.add(A, "Job", "six", pod_spec(SMALL, 6))
    submit_claim(cluster, A, "seventh", "divvy-mig-1g.10gb")
    submit_claim(cluster, A, "whole", "divvy-gpu")
    cluster.wait_running(A, "seventh", "six", "whole")

    implicit = "deviceclass.resource.kubernetes.io/divvy-mig-1g.10gb"
    for name, resource in {"gpu": GPU, "small": SMALL, "half": HALF, "implicit": implicit}.items():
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
            **dict.fromkeys(("gpu", "small", "second", "slice"), OVER_QUOTA),
            "half": "unavailable",
            "implicit": "unavailable",
            "any": "not mapped",
            "first": "FirstAvailable",
            "named": "resource claims",
        },
    )
    assert cluster.running(A) == ["seventh", "six", "whole"]


def test_a_team_gets_its_share_back_from_names_as_claims(cluster):
    everything = {"whole0": (GPU, 1), "whole1": (GPU, 1), "small0": (SMALL, 7), "small1": (SMALL, 7)}
    for name, request in everything.items():
        cluster.add(B, "Job", name, pod_spec(*request))
    cluster.wait_running(B, *everything)
    submit_claim(cluster, A, "whole", "divvy-gpu")
    submit_claim(cluster, A, "small", "divvy-mig-1g.10gb")
    cluster.wait_running(A, "small", "whole")
    assert [name[:-1] for name in cluster.running(B)] == ["small", "whole"]
