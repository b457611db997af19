"""A site that upgrades from the last release, and then runs Jobs. The tests are steps of one scenario and run in order."""

import json
import os
import pathlib
import re
import tempfile

import pytest
import yaml

import harness
import images
from cluster import GATES, Cluster, has_claims, has_names_under_dra
from k8s_site import GPU, KUBELET_ROOT, MEDIUM, SMALL, Site, guide_block

RELEASED = pathlib.Path(os.environ.get("DIVVY_RELEASED_TREE", ""))
PODS_OF_A_JOB = 45

pytestmark = pytest.mark.skipif("DIVVY_RELEASED_TREE" not in os.environ, reason="tests/long/kubernetes starts this")
needs_claims = pytest.mark.skipif(not has_claims(), reason="DRA needs Kubernetes 1.34")


@pytest.fixture(scope="module")
def site():
    with tempfile.TemporaryDirectory(prefix="k8s-", dir="/tmp", ignore_cleanup_errors=True) as directory:
        with Cluster(
            pathlib.Path(directory), GATES if has_claims() else "", report="10s", kubelet_root=KUBELET_ROOT
        ) as cluster:
            one = Site(cluster, "--driver", "580.65.06")  # that release cannot read the profiles of driver 550
            cluster.load(
                images.write_divvy(cluster.folder / "old.tar", RELEASED / "build", RELEASED / "boards", "released")
            )
            one.shell(
                f"helm install divvy '{RELEASED}/dist/kubernetes/chart' -n divvy --create-namespace -f values.yaml --set image.tag=released"
            )
            one.follow("divvy/plugin=device")
            wait_for(one, "divvy-device-plugin", released=True)
            one.follow("cat > node.yaml")
            if has_claims():
                one.shell("kubectl -n divvy exec $POD -- divvy-dra-driver --device-classes | kubectl apply -f -")
            yield one


def wait_for(site, plugin, released=False, meanwhile=lambda: None):
    def state():
        meanwhile()
        return {
            app: (pod["status"]["phase"], pod["spec"]["containers"][0]["image"].endswith(":released"))
            for app, pod in site.own_pods().items()
        }

    wanted = dict.fromkeys(("divvyd", plugin, "divvy-exporter"), ("Running", released))
    site.cluster.wait(lambda: state() == wanted, f"the pods are {wanted}", 120, 0.5)


def run_job(site, name, resources, **spec):
    """Finished pods remain, as they do by default. One failed pod fails the Job."""
    container = {"name": "main", "image": images.BUSYBOX, "command": ["ls", "/dev/nvidia-caps"], "resources": resources}
    pod = {
        "restartPolicy": "Never",
        "hostNetwork": True,
        "automountServiceAccountToken": False,
        "containers": [container],
        **spec,
    }
    job = {"completions": PODS_OF_A_JOB, "parallelism": 9, "backoffLimit": 0, "template": {"spec": pod}}
    jobs = "/apis/batch/v1/namespaces/default/jobs"
    site.request("POST", jobs, {"metadata": {"name": name}, "spec": job})
    site.cluster.wait(lambda: site.get(f"{jobs}/{name}")["status"].get("conditions"), "the Job ends", 600, 1)
    status = site.get(f"{jobs}/{name}")["status"]
    assert (status.get("succeeded"), status.get("failed")) == (PODS_OF_A_JOB, None), site.cluster.kubectl("get", "pods")
    site.cluster.kubectl("delete", "job", name)


def test_a_helm_upgrade_under_load_loses_no_pod(site, capsys):
    site.create("on-slice", MEDIUM, 3600)
    site.create("on-gpu", GPU, 3600)
    site.run_load(3)
    site.cluster.wait(lambda: site.phase("on-slice") == site.phase("on-gpu") == "Running", "the long pods run")
    site.follow("helm upgrade", meanwhile=site.keep_busy)
    wait_for(site, "divvy-device-plugin", meanwhile=site.keep_busy)
    site.run_load(6)
    site.cluster.wait(
        lambda: site.collect() or site.active == {"on-slice", "on-gpu"}, "all short pods finish", 120, 0.5
    )
    assert site.phase("on-slice") == site.phase("on-gpu") == "Running"
    with capsys.disabled():
        print(f"\n{site.finished} of {site.created} short pods finished")
    site.cluster.delete(*site.active)
    site.active.clear()


def test_a_job_completes_with_the_device_plugin(site):
    run_job(site, "by-plugin", {"limits": {SMALL: "1"}})


def test_the_check_finds_a_quota_that_slices_escape(site):
    site.cluster.kubectl("create", "quota", "gpus", f"--hard=requests.{GPU}=1")
    assert "kubectl -n default describe resourcequotas" in site.follow("--input -", status=10)
    site.cluster.kubectl("delete", "quota", "gpus")


@needs_claims
def test_helm_takes_over_device_classes_that_were_applied_by_hand(site):
    def whole_gpu_class():
        return site.cluster.kubectl("get", "deviceclass", "divvy-gpu", "-o", "jsonpath={.spec}")

    values = yaml.safe_load((site.home / "values.yaml").read_text())
    values["dra"].update(yaml.safe_load(guide_block("deviceClasses"))["dra"])
    site.cluster.write("home/values.yaml", yaml.safe_dump(values))
    edit = {"spec": {"selectors": [{"cel": {"expression": "device.driver == 'gpu.divvy'"}}]}}
    site.cluster.kubectl("patch", "deviceclass", "divvy-gpu", "--type=merge", "-p", json.dumps(edit))
    before = whole_gpu_class()
    notes = site.follow("helm upgrade")
    assert whole_gpu_class() == before
    site.shell("\n".join(re.findall(r"^ +(kubectl .*deviceclasses.*)", notes, re.M)))
    assert "already existed" not in site.follow("helm upgrade")
    shipped = json.loads((harness.SOURCE / "dist/kubernetes/chart/device-classes.json").read_text())["items"][0]["spec"]
    assert json.loads(whole_gpu_class()) == shipped != json.loads(before)


@needs_claims
def test_a_job_completes_with_claims(site):
    site.follow("device-plugin=divvy-dra")
    wait_for(site, "divvy-dra-driver")
    site.follow("divvy lease end")
    site.follow("divvy mode all auto")
    devices = {"requests": [{"name": "gpu", "exactly": {"deviceClassName": "divvy-mig-1g.10gb"}}]}
    templates = "/apis/resource.k8s.io/v1/namespaces/default/resourceclaimtemplates"
    site.request("POST", templates, {"metadata": {"name": "small"}, "spec": {"spec": {"devices": devices}}})
    run_job(
        site,
        "by-claim",
        {"claims": [{"name": "gpu"}]},
        resourceClaims=[{"name": "gpu", "resourceClaimTemplateName": "small"}],
    )


@needs_claims
def test_a_job_completes_with_resource_names_under_dra_or_the_check_asks_for_a_newer_kubernetes(site):
    if has_names_under_dra():
        run_job(site, "by-name", {"limits": {SMALL: "1"}})
    else:
        assert "need Kubernetes 1.35" in site.follow("--input -", status=10)
