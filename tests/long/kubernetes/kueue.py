"""
kueue.py - Kueue's manager, with its webhooks, on the cluster of a test.

The program is `kueue` from PATH: the manager of Kueue 0.19. Its CRDs and webhook definitions come
from the directory `config` of Kueue's source. Put that directory, or a link to it, beside the
program. The tests have a fixed PATH, so tests/long/kubernetes passes the program's directory in
KUBERNETES_PROGRAMS.
"""

import base64
import json
import os
import pathlib
import shutil
import socket

import yaml

import harness
from cluster import free_port
from k8s_site import guide_block
from teams import EXAMPLES, pod_spec

PROGRAM = shutil.which("kueue", path=os.environ.get("KUBERNETES_PROGRAMS"))
COMPONENTS = pathlib.Path(PROGRAM or ".").parent / "config/components"
MISSING = not PROGRAM or not COMPONENTS.is_dir()
REASON = "needs Kueue's manager as `kueue` in PATH, and its directory `config` beside it"
A, B = TEAMS = "team-a", "team-b"
CONFIGURATION = "kueue.json"
OVER_QUOTA = "insufficient"
WEBHOOK_TIMEOUT = 30  # seconds; the most that Kubernetes allows


def shipped_configuration():
    return yaml.safe_load((EXAMPLES / "kueue-config.yaml").read_text())


def page_block(words):
    """The YAML on the page about teams that contains these words."""
    return yaml.safe_load(guide_block(words))


def is_listening(port):
    with socket.socket() as link:
        return link.connect_ex(("127.0.0.1", port)) == 0


def start(cluster):
    """Runs Kueue with the shipped configuration. Only addresses and certificates differ from a real site's."""
    port, etc = free_port(), cluster.folder / "etc"
    certificates = etc / "kueue/metrics/certs"  # the manager insists on this path below /etc
    certificates.mkdir(parents=True)
    harness.run(
        "openssl",
        "req",
        "-x509",
        "-newkey",
        "rsa:2048",
        "-nodes",
        "-subj",
        "/CN=kueue",
        "-addext",
        "subjectAltName=IP:127.0.0.1",
        "-keyout",
        certificates / "tls.key",
        "-out",
        certificates / "tls.crt",
    )
    configuration = shipped_configuration()
    path = cluster.write(
        CONFIGURATION,
        json.dumps(
            {
                **configuration,
                "webhook": {"host": "127.0.0.1", "port": port, "certDir": str(certificates)},
                "health": {"healthProbeBindAddress": "0"},
                "metrics": {"bindAddress": "0"},
                "leaderElection": {"leaderElect": False},
                "internalCertManagement": {"enable": False},
                "featureGates": {"VisibilityOnDemand": False},
            }
        ),
    )
    cluster.kubectl("create", "-f", COMPONENTS / "crd/bases")
    cluster.wait(lambda: cluster.kubectl("wait", "--for=condition=Established", "crd", "--all"), "the CRDs are served")
    cluster.start(
        "kueue",
        "unshare",
        "--mount",
        "sh",
        "-c",
        'mount --bind "$1" /etc && exec "$2" --config "$3"',
        "sh",
        etc,
        PROGRAM,
        path,
    )

    authority = base64.b64encode((certificates / "tls.crt").read_bytes()).decode()
    for webhooks in yaml.safe_load_all((COMPONENTS / "webhook/manifests.yaml").read_text()):
        for one in webhooks["webhooks"]:
            one["clientConfig"] = {
                "url": f"https://127.0.0.1:{port}{one['clientConfig']['service']['path']}",
                "caBundle": authority,
            }
            one["timeoutSeconds"] = WEBHOOK_TIMEOUT
        cluster.request("POST", f"/apis/admissionregistration.k8s.io/v1/{webhooks['kind'].lower()}s", webhooks)
    cluster.wait(lambda: is_listening(port), "Kueue's webhooks answer", 60, 1)


def apply_queues(cluster):
    """Follows the page, except that Kueue is no Deployment here and already has its configuration."""
    commands = "\n".join(line for line in guide_block("rollout restart").splitlines() if "kueue-system" not in line)
    cluster.wait(lambda: cluster.shell(commands), "Kueue accepts the queues", 60, 2)
    wait_ready(cluster)


def wait_ready(cluster):
    for team in TEAMS:
        cluster.wait(
            lambda: (
                "kueue.x-k8s.io/queue-name"
                in cluster.add(team, "Pod", "trial", pod_spec(None), "?dryRun=All")["metadata"]["labels"]
            ),
            f"{team} has a default queue",
        )


def change_quotas(cluster, team, change):
    """Calls `change` with the resource groups of the team's ClusterQueue, and waits until Kueue has seen the result."""
    path = f"/apis/kueue.x-k8s.io/v1beta2/clusterqueues/{team}"

    def update():
        queue = cluster.request("GET", path)
        change(queue["spec"]["resourceGroups"])
        return cluster.request("PUT", path, queue)

    def is_known():
        queue = cluster.request("GET", path)
        return any(
            one["observedGeneration"] == queue["metadata"]["generation"]
            for one in queue.get("status", {}).get("conditions", [])
        )

    cluster.wait(update, "the quotas are stored")
    cluster.wait(is_known, "Kueue knows the quotas")


def forbid_borrowing(cluster, team):
    """The other team's devices then stay idle, so only the quota holds this team back."""

    def change(groups):
        for quota in groups[0]["flavors"][0]["resources"]:
            quota["borrowingLimit"] = 0

    change_quotas(cluster, team, change)


def held_back(cluster, team):
    """For each workload that Kueue has not admitted, its reason, by the name of its pods."""
    reasons = {}
    for workload in cluster.items(team, "Workload"):
        owner = workload["metadata"].get("ownerReferences", [{}])[0].get("name", "")
        for condition in workload.get("status", {}).get("conditions", []):
            if condition["type"] == "QuotaReserved" and condition["status"] == "False":
                reasons[owner.split("-")[0]] = condition["message"]
    return reasons


def wait_held_back(cluster, team, reasons):
    """Until Kueue holds back each named workload with a message that contains its reason."""

    def has_decided():
        found = held_back(cluster, team)
        wrong = {name: found.get(name) for name, reason in reasons.items() if reason not in found.get(name, "")}
        if wrong:
            raise harness.Failed(f"Kueue says {wrong}")
        return True

    cluster.wait(has_decided, f"Kueue holds back {sorted(reasons)}", 30, 1)


def reset(cluster):
    """Removes the teams' workloads."""
    cluster.clear(*TEAMS)
    cluster.wait(
        lambda: not any(cluster.items(team, "Workload") for team in TEAMS), "Kueue has forgotten them", 30, 0.5
    )
