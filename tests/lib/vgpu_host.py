"""vgpu_host.py - a simulated vGPU host with divvyd, driven through /v1/vgpus."""
import collections

INTERFACES = ("vfio", "mdev")
CONFIG = "cards: {default: {pool: vgpu}}\n"


def request(action, *types, gpu=0, **settings):
    """The body for one GPU. A type is "A2-4Q" or "A2-4Q:2"."""
    entries = [{"type": name, "count": int(count or 1)} for name, _, count in (word.partition(":") for word in types)]
    return {"action": action, "gpus": [{"gpu": gpu, "vgpus": entries, **settings}]}


def driver_state(machine, gpu=0):
    """What the simulated driver has, without its counters."""
    state = machine.status()["cards"][gpu]["vgpu"]
    return {"vfs": state["vfs"], "heterogeneous": state["heterogeneous"], "scheduler": state["scheduler"],
            "vgpus": sorted((v["type"].split()[-1], v["address"], v["uuid"]) for v in state["vgpus"])}


def type_counts(state):
    return dict(collections.Counter(name for name, _, _ in state["vgpus"]))


def instances(machine, gpu=0):
    """The driver's GPU instances, sorted: (profile, number of compute instances, {vGPU type: count})."""
    card = machine.status()["cards"][gpu]

    def types(gi):
        return collections.Counter(sorted(v["type"].split()[-1] for v in card["vgpu"]["vgpus"]
                                          if v["gpu_instance"] == gi["id"]))
    return sorted(((gi["profile"], len(gi["compute_instances"]), dict(types(gi))) for gi in card["gpu_instances"]),
                  key=repr)


class VgpuHost:
    def __init__(self, box, gpus="a2", interface="vfio", config=CONFIG):
        self.machine = box.machine.up(*gpus.split(), "--vgpu", interface)
        self.divvy = box.divvy
        self.divvy.configure(config)
        self.divvy.start()

    def post(self, body, path="/v1/vgpus"):
        status, result = self.divvy.ask("POST", path, body)
        assert status == 200, result
        return result

    def change(self, body):
        """Gives the IDs of the vGPUs that it created."""
        result = self.post(body)
        assert result["outcome"] == "done", result
        return [v["id"] for v in result["vgpus"] if v["change"] == "create"]

    def create(self, *types, **more):
        return self.change(request("create", *types, **more))

    def apply(self, *types, **more):
        return self.change(request("apply", *types, **more))

    def refusal(self, body, outcome="refused"):
        """The reason, after checking that nothing was even written to the driver."""
        before = self.machine.status()["cards"]
        result = self.post(body)
        assert result["outcome"] == outcome, result
        assert [gpu["vgpu"] for gpu in self.machine.status()["cards"]] == [gpu["vgpu"] for gpu in before]
        return result["reason"]

    def listed(self, gpu=0):
        """From a snapshot that is newer than the call."""
        return self.divvy.ask("GET", "/v1/vgpus")[1]["gpus"][gpu]

    def state(self, gpu=0):
        return driver_state(self.machine, gpu)

    def reboot(self):
        self.divvy.kill()
        self.machine.sim("reboot")
        self.divvy.launch()
