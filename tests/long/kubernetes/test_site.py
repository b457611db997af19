"""The guide on the reference server k8s-site. The tests are steps of one scenario and run in order."""
import http.client
import json
import os
import pathlib
import re
import tempfile

import pytest
import yaml

from cluster import GATES, NODE, Cluster, has_claims, has_names_under_dra, hierarchies
from k8s_site import GPU, KUBELET_ROOT, MEDIUM, SMALL, Site, guide_block

pytestmark = pytest.mark.skipif("DIVVY_IMAGE" not in os.environ, reason="tests/long/kubernetes starts this")
BUSY = 13  # divvy's exit status


@pytest.fixture(scope="module")
def server():
    with tempfile.TemporaryDirectory(prefix="k8s-", dir="/tmp", ignore_cleanup_errors=True) as directory:
        with Cluster(pathlib.Path(directory), GATES if has_claims() else "", report="10s", kubelet_root=KUBELET_ROOT) as cluster:
            one = Site(cluster)
            one.leave_as_mig_manager("gpu0", "3g.40gb", "3g.40gb")
            yield one


@pytest.fixture
def site(server):
    yield server
    print(server.cluster.kubectl("get", "events", "--field-selector=type=Warning,reason!=FailedScheduling")[-3000:])
    print(server.cluster.kubectl("-n", "divvy", "logs", "-l", "app", "--tail=30", check=False))


def wait_for(site, *apps):
    site.cluster.wait(lambda: {app: pod["status"]["phase"] for app, pod in site.own_pods().items()} == dict.fromkeys(apps, "Running"),
                      f"exactly {apps} run")


def start_plugin(site):
    site.follow("divvy/plugin=device")
    wait_for(site, "divvyd", "divvy-device-plugin", "divvy-exporter")


def feature_labels(site):
    return [name for name in site.node()["metadata"]["labels"] if name.startswith("nvidia.com/")]


def test_install_runs_the_waiting_pods(site):
    site.create("gated", MEDIUM, schedulingGates=[{"name": "example.com/quota"}])
    site.follow("helm upgrade")
    site.keep_busy()
    start_plugin(site)
    site.follow("dcgm=false")
    site.follow("cat > node.yaml")
    site.create("on-slice", MEDIUM, 3600)
    site.create("on-gpu", GPU, 3600)
    site.run_load(3)
    site.cluster.wait(lambda: site.phase("on-slice") == site.phase("on-gpu") == "Running", "the long pods run")
    assert "kubectl does not show" not in site.follow("--input -")


def test_metrics_are_served(site):
    link = http.client.HTTPConnection("127.0.0.1", site.metrics_port, timeout=60)
    link.request("GET", "/metrics")
    assert re.search(r'^divvy_.*profile="2g.20gb"', link.getresponse().read().decode(), re.M)


def test_an_init_container_keeps_its_unopened_slice_when_the_plugin_is_killed(site):
    def is_leased():
        return "default/init-only/init" in site.shell("kubectl -n divvy exec $POD -- divvy lease --json")

    def plugin():
        return site.own_pods()["divvy-device-plugin"]["status"]["containerStatuses"][0]

    site.cluster.wait(lambda: site.collect() or not any(name.startswith("load-") for name in site.active), "the load ends")
    init = site.container("init", MEDIUM, 1)
    init["command"][-1] = "until test -e /sim/downloaded; do sleep 1; done; " + init["command"][-1]
    site.create("init-only", SMALL, initContainers=[init])
    site.cluster.wait(is_leased, "the init container has a lease")
    assert site.cluster.works("ctr", "-n", "k8s.io", "task", "kill", "-s", "KILL", plugin()["containerID"].split("/")[-1])
    site.cluster.wait(lambda: plugin()["restartCount"] == 1 and plugin()["ready"], "the plugin is back")
    assert is_leased()
    (site.machine.folder / "downloaded").touch()
    site.cluster.wait(lambda: site.collect() or "init-only" not in site.active, "the pod finishes")


def test_the_plugin_restarts_within_its_memory_limit_beside_5000_pending_pods(site, capsys):
    site.create_backlog(5000)
    site.shell("kubectl -n divvy delete pod -l app=divvy-device-plugin", meanwhile=site.keep_busy)
    site.run_load(6)
    assert_within_memory_limit(site, capsys)


def assert_within_memory_limit(site, capsys):
    status, = site.own_pods()["divvy-device-plugin"]["status"]["containerStatuses"]
    counters = "".join(path.read_text() for top in hierarchies() for name in ("memory.oom_control", "memory.events", "memory.stat")
                       for path in (top / site.cluster.group).glob(f"kubepods/*/*/{status['containerID'].split('/')[-1]}/{name}"))
    assert status["restartCount"] == 0 and re.search(r"^oom_kill 0$", counters, re.M)
    with capsys.disabled():
        used = int(re.search(r"^(?:rss|anon) (\d+)", counters, re.M)[1])
        print(f"\n{site.finished} pods finished; the plugin's container uses {used / 2**20:.1f} MiB of anonymous memory")


def test_ten_repartitions_under_load_lose_no_pod(site, capsys):
    # The long pod on a 2g.20gb is in the way of the guide's own layout.
    command = guide_block("{1g.10gb: 7}}]' > node.yaml")
    assert "default/on-slice" in site.shell(command, status=BUSY)
    before, after = command.replace("--yes", "--wait --yes").split("{1g.10gb: 7}")
    for small, medium in [(5, 1), (3, 2)] * 5:
        site.shell(f"{before}{{1g.10gb: {small}, 2g.20gb: {medium}}}{after}", meanwhile=site.keep_busy)
        site.cluster.wait(lambda: site.keep_busy() or site.node()["status"]["allocatable"][SMALL] == str(small),
                          f"the node offers {small} small slices", every=0.5)
        site.run_load(2)
    assert_within_memory_limit(site, capsys)
    assert site.phase("gated") == "Pending"
    site.cluster.kubectl("patch", "pod", "gated", "--type=merge", "-p", '{"spec": {"schedulingGates": []}}')
    site.cluster.wait(lambda: site.collect() or "gated" not in site.active, "the released pod finishes")


def test_uninstall_under_load_loses_no_pod_and_leaves_no_label(site):
    assert "nvidia.com/gpu.product" in feature_labels(site)
    site.run_load(1)
    site.follow("device-plugin- ", meanwhile=site.keep_busy)
    site.follow("helm uninstall")
    assert not feature_labels(site) and not site.own_pods()
    assert "divvy" not in site.cluster.kubectl("get", "clusterroles,validatingadmissionpolicies", "-o", "name")
    site.follow("helm upgrade")  # stands in for the plugin that takes over
    start_plugin(site)
    site.cluster.wait(lambda: site.collect() or site.active == {"on-slice", "on-gpu"}, "all short pods finish", 120, 0.5)
    for name in site.active:
        assert site.phase(name) == "Running"
        site.verify(site.get(f"/api/v1/namespaces/default/pods/{name}"))


def test_a_label_selects_a_key_of_an_existing_config_map(site):
    cluster = site.cluster
    shared = {"version": "v1", "sharing": {"timeSlicing": {"resources": [{"name": SMALL, "replicas": 4}]}}}
    cluster.kubectl("-n", "divvy", "create", "configmap", "time-slicing-config", f"--from-literal=any={json.dumps(shared)}",
                    "--from-literal=training=version: v1")
    values, plugin = yaml.safe_load((site.home / "values.yaml").read_text()), yaml.safe_load(guide_block("existingConfig"))["plugin"]
    plugin["env"].update(values["plugin"]["env"])
    cluster.write("home/values.yaml", yaml.safe_dump({**values, "plugin": plugin}))
    site.follow("helm upgrade")
    cluster.wait(lambda: cluster.offers(SMALL) == 12, "the default has replicas")
    cluster.kubectl("label", "node", NODE, "nvidia.com/device-plugin.config=training")
    cluster.wait(lambda: cluster.offers(SMALL) == 3, "the label turns them off")


def test_the_plugin_warns_of_cut_after_on_a_second_node(site):
    """That node has no kubelet."""
    kubectl, plugin = site.cluster.kubectl, ("-n", "divvy", "-l", "app=divvy-device-plugin", f"--field-selector=spec.nodeName={NODE}")
    site.request("POST", "/api/v1/nodes", {"metadata": {"name": "gpu02", "labels": {"nvidia.com/gpu.deploy.device-plugin": "divvy"}}})
    kubectl("delete", "pod", *plugin)
    site.cluster.wait(lambda: "but node gpu02" in kubectl("-n", "divvy", "logs", *kubectl("get", "pod", *plugin, "-o", "name").split()),
                      "the warning is logged")
    kubectl("delete", "node", "gpu02")
    kubectl("-n", "divvy", "delete", "pod", "--force", "--field-selector=spec.nodeName!=" + NODE)


def test_the_guide_releases_a_hosts_driver(site):
    site.cluster.delete("--all")
    site.active.clear()
    site.cluster.wait(lambda: site.shell("kubectl -n divvy exec $POD -- divvy status --wait 1m"), "divvyd answers")
    assert not site.driver_can_be_unloaded()
    site.follow("maintenance begin")
    assert site.driver_can_be_unloaded()
    site.follow("maintenance end")
    site.run_pod("after-upgrade", SMALL)


def test_the_operator_can_unload_the_driver_of_a_paused_node(site):
    site.cluster.kubectl("label", "--overwrite", "node", NODE, "nvidia.com/gpu.deploy.device-plugin=divvy_paused-for-driver-upgrade")
    wait_for(site)
    assert site.driver_can_be_unloaded()
    start_plugin(site)
    site.run_pod("after-pause", SMALL)


@pytest.mark.skipif(not has_claims(), reason="DRA needs Kubernetes 1.34")
def test_the_guide_leads_from_the_plugin_to_dra(site):
    site.follow("device-plugin=divvy-dra")
    wait_for(site, "divvyd", "divvy-dra-driver", "divvy-exporter")
    site.cluster.wait(lambda: site.get("/apis/resource.k8s.io/v1/resourceslices")["items"], "the driver has replaced the plugin")
    site.follow("divvy lease end")
    site.follow("divvy mode all auto")
    site.follow("--device-classes")
    if has_names_under_dra():
        site.run_pod("by-dra", GPU)
        site.follow("--input -")
    else:
        assert "need Kubernetes 1.35" in site.follow("--input -", status=10)


@pytest.mark.skipif(not has_claims(), reason="DRA needs Kubernetes 1.34")
def test_a_claim_selects_any_slice_by_capacity(site):
    selector = {"cel": {"expression": "device.capacity['gpu.divvy'].decoders.isGreaterThan(quantity('0'))"}}
    site.request("POST", "/apis/resource.k8s.io/v1/namespaces/default/resourceclaims", {"metadata": {"name": "video"}, "spec": {
        "devices": {"requests": [{"name": "gpu", "exactly": {"deviceClassName": "divvy-mig", "selectors": [selector]}}]}}})
    site.create("video", MEDIUM, resourceClaims=[{"name": "gpu", "resourceClaimName": "video"}],
                containers=[{**site.container("main", MEDIUM, 1), "resources": {"claims": [{"name": "gpu"}]}}])
    site.cluster.wait(lambda: site.phase("video") == "Succeeded", "the pod finishes")
    device, = json.loads(site.cluster.kubectl("logs", "video"))["devices"]
    assert "MIG" in device["name"] and not device["name"].endswith("1g.10gb")
