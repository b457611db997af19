"""
demo.py - a pod on a slice that did not exist before, for scripts/demo-kubernetes.

Everything runs for real but the cards: Kubernetes, divvyd, the DRA driver, and the containers.
"""
import contextlib
import pathlib
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2]))

import harness  # noqa: E402
from cluster import GATES, IMAGE, NODE, Cluster  # noqa: E402

DRIVER = harness.BUILD / "plugins/kubernetes/dra/divvy-dra-driver"
CONTROLLERS = "serviceaccount-controller,root-ca-certificate-publisher-controller,resourceclaim-controller"  # what a pod needs
BEGUN = time.monotonic()
POD = f"""apiVersion: v1
kind: Pod
metadata: {{name: train}}
spec:
  hostNetwork: true     # this cluster has no network for pods
  containers:
  - name: main
    image: {IMAGE}
    command: [sh, -c, "ls /dev/nvidia*; exec sleep 3600"]
    resources:
      limits: {{nvidia.com/mig-2g.20gb: 1}}
"""


def say(text: str) -> None:
    print(f"\n\033[1m{text}\033[0m" if sys.stdout.isatty() else f"\n{text}", flush=True)


def show(command: str, env: "dict[str, str]") -> None:
    """A slow API server may have to be asked again."""
    print(f"$ {command}", flush=True)
    for _ in range(10):
        if subprocess.run(["bash", "-o", "pipefail", "-c", command], env=env, check=False).returncode == 0:
            return
    raise harness.Failed(command)


def tell(what: str) -> None:
    print(f"{time.monotonic() - BEGUN:6.0f} s  {what}", flush=True)


def go_on(env: "dict[str, str]") -> None:
    say("To go on in another terminal, as root:")
    for name in ("KUBECONFIG", "PATH", "DIVVY_ROOT", "DIVVY_SIM"):
        print(f"  export {name}={env[name]}")
    print('  eval "$(divvy-sim env)"\n  kubectl get pods\n\nEnter ends the cluster.', flush=True)
    sys.stdin.readline()


def main() -> None:
    with contextlib.ExitStack() as end:
        folder = pathlib.Path(end.enter_context(tempfile.TemporaryDirectory(prefix="k8s-", dir="/tmp", ignore_cleanup_errors=True)))
        say("A Kubernetes of one node starts, and Divvy with two simulated A100-80GB:")
        cluster = end.enter_context(Cluster(folder, GATES, "10s", CONTROLLERS, tell))
        box = end.enter_context(harness.Box())
        box.machine.up("a100-80gb:2")
        box.divvy.configure(f"cdi: {folder}/cdi/divvy.json\ncards: {{default: {{pool: kubernetes}}}}\ndriver_timeout: 10m\n")
        box.divvy.launch()
        cluster.wait(box.divvy.answers, "divvyd knows its cards")
        env = {**box.divvy.env, "KUBECONFIG": str(folder / "kubeconfig"),
               "PATH": f"{harness.PROGRAMS}:{DRIVER.parent}:{cluster.env['PATH']}"}
        with open(folder / "log/driver", "wb") as log:
            driver = subprocess.Popen([DRIVER, "--kubelet", folder / "kubelet", "--node", NODE], env=env, stdout=log, stderr=log)
        end.callback(driver.wait)
        end.callback(driver.terminate)
        show("divvy-dra-driver --device-classes | kubectl apply --validate=false -f - | tail -n 1", env)
        cluster.wait(lambda: cluster.kubectl("get", "resourceslices", "-o", "name"), "the node offers its cards")
        show("kubectl get resourceslices", env)
        show("divvy gpus", env)

        say("A pod wants a slice. There is none yet:")
        print(POD)
        cluster.write("pod.yaml", POD)
        begun = time.monotonic()
        cluster.wait(lambda: cluster.kubectl("apply", "--validate=false", "-f", folder / "pod.yaml"), "the pod is asked for")
        cluster.wait(lambda: cluster.runs("train"), "the pod runs", 120, 0.1)
        took = time.monotonic() - begun
        cluster.wait(lambda: cluster.kubectl("logs", "train"), "it says what it sees")
        say(f"It ran after {took:.1f} s, and its container sees its slice alone:")
        show("kubectl logs train", env)
        show("divvy gpus", env)
        if "--keep" in sys.argv:
            go_on(env)
        cluster.delete("train")


if __name__ == "__main__":
    if not DRIVER.exists():
        sys.exit(f"{DRIVER} is missing: its libraries were not there when Divvy was built")
    try:
        main()
    except harness.Failed as fault:
        sys.exit(f"\nIt failed: {fault}")
