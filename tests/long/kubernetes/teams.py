"""teams.py - teams on a real cluster: a node with simulated GPUs, their workloads, and what runs."""

import contextlib
import http.client
import json
import pathlib
import ssl
import subprocess
import tempfile

import yaml

import harness
from cluster import GATES, IMAGE, NODE, PATIENCE, TOKEN, Cluster, has_claims
from plugin_node import PLUGIN

DRIVER = harness.BUILD / "plugins/kubernetes/dra/divvy-dra-driver"
EXAMPLES = harness.SOURCE / "dist/kubernetes/examples"
GPU, SMALL, HALF, FULL = "nvidia.com/gpu", *(f"nvidia.com/mig-{name}" for name in ("1g.10gb", "3g.40gb", "7g.80gb"))
CLAIMS = "/apis/resource.k8s.io/v1"
PATHS = {
    "Pod": "/api/v1/namespaces/{}/pods",
    "Job": "/apis/batch/v1/namespaces/{}/jobs",
    "Deployment": "/apis/apps/v1/namespaces/{}/deployments",
    "StatefulSet": "/apis/apps/v1/namespaces/{}/statefulsets",
    "DaemonSet": "/apis/apps/v1/namespaces/{}/daemonsets",
    "ResourceClaim": CLAIMS + "/namespaces/{}/resourceclaims",
    "ResourceClaimTemplate": CLAIMS + "/namespaces/{}/resourceclaimtemplates",
    "Workload": "/apis/kueue.x-k8s.io/v1beta2/namespaces/{}/workloads",
}


def profiles(board="a100-80gb"):
    """The MIG profiles of a GPU model, by resource name."""
    mig = yaml.safe_load((harness.SOURCE / f"boards/{board}.yaml").read_text()).get("mig", {})
    return {"nvidia.com/mig-" + one["name"].replace("+", "."): one for one in mig.get("profiles", [])}


def container(resource, count=1, name="main"):
    limits = {"cpu": "1", **({resource: str(count)} if resource else {})}
    return {
        "name": name,
        "image": IMAGE,
        "command": ["sleep", "3600"],
        "resources": {"limits": limits, "requests": {"cpu": "1m"}},
    }


def pod_spec(resource, count=1, **more):
    return {
        "terminationGracePeriodSeconds": 1,
        "hostNetwork": True,
        "automountServiceAccountToken": False,
        "containers": [container(resource, count)],
        **more,
    }


def claiming(**source):
    """A pod's spec with one claim, from resourceClaimName or resourceClaimTemplateName."""
    spec = pod_spec(None, resourceClaims=[{"name": "gpu", **source}])
    spec["containers"][0]["resources"]["claims"] = [{"name": "gpu"}]
    return spec


def devices(*classes):
    """A claim's spec for the first of these classes that has a free device."""
    choices = [{"name": f"n{i}", "deviceClassName": name} for i, name in enumerate(classes)]
    request = {"firstAvailable": choices} if len(classes) > 1 else {"exactly": {"deviceClassName": classes[0]}}
    return {"devices": {"requests": [{"name": "gpu", **request}]}}


class Teams(Cluster):
    """Requests go straight to the API server, because kubectl takes much longer to start."""

    def request(self, method, path, body=None):
        link = http.client.HTTPSConnection("127.0.0.1", self.api, context=ssl._create_unverified_context(), timeout=120)
        with contextlib.closing(link):
            link.request(
                method,
                path,
                json.dumps(body) if body else None,
                {"Authorization": f"Bearer {TOKEN}", "Content-Type": "application/json"},
            )
            response = link.getresponse()
            answer = json.loads(response.read())
        if response.status >= 300:
            raise harness.Failed(answer["message"])
        return answer

    def shell(self, commands):
        """Runs commands of a guide in the source directory."""
        return harness.run("bash", "-ec", commands, cwd=harness.SOURCE, env=self.env, timeout=PATIENCE).stdout

    def items(self, team, kind):
        return self.request("GET", PATHS[kind].format(team))["items"]

    def add(self, team, kind, name, spec, query="", **metadata):
        """For a kind that creates pods, `spec` is that of its pod. The pod has the label `work: NAME`."""
        labels = {"work": name}
        if "containers" in spec:  # Kueue may give no reason for a pod that looks like one that already waits
            spec = {**spec, "tolerations": [*spec.get("tolerations", []), {"key": name, "operator": "Exists"}]}
        if kind == "Job":
            spec = {"template": {"metadata": {"labels": labels}, "spec": {**spec, "restartPolicy": "Never"}}}
        elif kind in ("Deployment", "StatefulSet", "DaemonSet"):
            spec = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": spec}}
        body = {"metadata": {"name": name, "labels": labels, **metadata}, "spec": spec}
        return self.request("POST", PATHS[kind].format(team) + query, body)

    def refusal(self, team, kind, spec, **metadata):
        """Why the API server would not create it, or "" if it would."""
        try:
            self.add(team, kind, "trial", spec, "?dryRun=All", **metadata)
        except harness.Failed as failed:
            return str(failed)
        return ""

    def remove(self, team, kind, name=""):
        """Without a name, removes all of that kind."""
        self.request("DELETE", f"{PATHS[kind].format(team)}/{name}".rstrip("/") + "?propagationPolicy=Background")

    def running(self, team):
        return sorted(
            pod["metadata"]["labels"]["work"] for pod in self.items(team, "Pod") if pod["status"]["phase"] == "Running"
        )

    def wait_running(self, team, *names):
        self.wait(lambda: self.running(team) == sorted(names), f"{team} runs exactly {names}", 30, 0.5)

    def clear(self, *teams):
        kinds = ["Deployment", "StatefulSet", "DaemonSet", "Job", "Pod"]
        kinds += ["ResourceClaimTemplate", "ResourceClaim"] * has_claims()

        def is_empty():
            """One kind after the other: Kubernetes 1.34 never releases a claim that is deleted before its pod."""
            for kind in kinds:
                left = [team for team in teams if self.items(team, kind)]
                for team in left:
                    self.remove(team, kind)
                if left:
                    return False
            return True

        self.wait(is_empty, "the teams' workloads are gone", 30, 0.5)

    def create_namespaces(self, *teams):
        """With a label from `kubectl apply`, which a later `apply` of the same namespace would remove."""
        for team in teams:
            namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": team, "labels": {"site": "own"}}}
            self.kubectl("apply", "-f", self.write("namespace.json", json.dumps(namespace)))
            self.wait(
                lambda: self.request("GET", f"/api/v1/namespaces/{team}/serviceaccounts/default"),
                f"{team} may create pods",
            )

    def keeps_its_label(self, team):
        return "site" in self.request("GET", f"/api/v1/namespaces/{team}")["metadata"]["labels"]

    def apply_layout(self, layout):
        gpus = [{"gpu": f"gpu{i}", **one} for i, one in enumerate(layout)]
        self.divvy.run(
            "layout",
            "apply",
            "--wait",
            "--yes",
            self.write("layout.yaml", yaml.safe_dump({"gpus": gpus})),
            timeout=PATIENCE,
        )

    @contextlib.contextmanager
    def serving(self, program, layout, *options):
        """divvyd and `program` on the node, with a simulated A100 for each entry of `layout`."""
        with harness.Box() as box:
            box.machine.up(f"a100-80gb:{len(layout)}")
            (box.divvy.root / "run").mkdir()
            (box.divvy.root / "run/cdi").symlink_to(self.folder / "cdi")
            box.divvy.configure("cdi: on\ngpus: {default: {pool: kubernetes}}\n")
            box.divvy.start()
            self.divvy = box.divvy
            self.apply_layout(layout)
            with open(self.folder / "log" / program.name, "ab") as log:
                process = subprocess.Popen(
                    [
                        program,
                        "--kubelet",
                        self.folder / "kubelet",
                        "--node",
                        NODE,
                        "--kubeconfig",
                        self.folder / "kubeconfig",
                        *options,
                    ],
                    env=box.divvy.env,
                    stdout=log,
                    stderr=log,
                )
            try:
                yield
            finally:
                process.terminate()
                process.wait(harness.PATIENCE)


@contextlib.contextmanager
def teams_cluster(program):
    """A cluster for the device plugin, or with the feature gates and device classes of the DRA driver."""
    with tempfile.TemporaryDirectory(prefix="k8s-", dir="/tmp", ignore_cleanup_errors=True) as folder:
        with Teams(pathlib.Path(folder), "" if program == PLUGIN else GATES) as cluster:
            if program == DRIVER:
                cluster.kubectl(
                    "apply", "-f", cluster.write("classes.json", harness.run(DRIVER, "--device-classes").stdout)
                )
            yield cluster
