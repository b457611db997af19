"""Measures how long jobs wait on a node of the reference cluster while another node has room for them.

Room is worked out here, from the leases and the placements in boards/, and not by Divvy's planner.
"""
import collections
import concurrent.futures
import http.client
import re
import threading
import time

import yaml

import harness

MIB = 1 << 20
SHARED_MIB = 23 * 1024  # of an RTX 4090


def profiles_of(model):
    board = yaml.safe_load((harness.SOURCE / f"boards/{model}.yaml").read_text())
    return {one["name"]: one for one in (board.get("mig") or {}).get("profiles", []) if "+" not in one["name"]}


def has_room(profiles, leases, request):
    """Does the request fit on a node's only GPU? A job that already waits there comes first."""
    if request["kind"] == "cards":
        return not leases
    if any(lease["state"] == "waiting" or lease["parts"][0]["address"] == "gpu0" for lease in leases):
        return False
    if not profiles:
        taken = sum(lease["request"]["mem_bytes"] for lease in leases)
        return request["kind"] == "need" and taken + request["mem_bytes"] <= SHARED_MIB * MIB
    free = set(range(8))
    for lease in leases:
        name, start = re.fullmatch(r"gpu0/(.*)@(\d)", lease["parts"][0]["address"]).groups()
        free -= set(range(int(start), int(start) + profiles[name]["units"]))
    return any(free.issuperset(range(start, start + one["units"])) for name, one in profiles.items() for start in one["starts"]
               if (name == request["profile"] if request["kind"] == "slices" else one["memory_mib"] * MIB >= request["mem_bytes"]))


class NodeWaits:
    """Samples the leases of all nodes within a `with` block."""

    def __init__(self, cluster):
        self.profiles = {node: profiles_of(model) for node, (model, _) in zip(cluster.nodes, cluster.models)}
        self.waited = collections.Counter()  # seconds by job
        self.needless = collections.Counter()  # the part during which another node had room
        self.excused = collections.Counter()  # instead, if slurmctld had just restarted
        self.excused_until = 0
        self.stop = threading.Event()

    def __enter__(self):
        self.sampling = concurrent.futures.ThreadPoolExecutor(1).submit(self.sample)
        return self

    def __exit__(self, *_):
        self.stop.set()
        self.sampling.result()

    def excuse_a_minute(self):
        self.excused_until = time.monotonic() + 60

    def leases(self):
        for node in self.profiles:
            try:
                status, answer = node.divvy.ask("GET", "/v1/leases")
            except (OSError, http.client.HTTPException):
                continue  # it is off
            if status == 200:
                yield node, answer["leases"]

    def sample(self):
        before = time.monotonic()
        while not self.stop.wait(0.2):
            leases, now = dict(self.leases()), time.monotonic()
            for node, lease in ((node, one) for node in leases for one in leases[node] if one["state"] == "waiting"):
                if lease["used"]:
                    continue  # its job died in the reboot
                job = int(lease["holder"]["id"])
                self.waited[job] += now - before
                if any(has_room(self.profiles[other], leases[other], lease["request"]) for other in leases if other is not node):
                    (self.excused if now < self.excused_until else self.needless)[job] += now - before
            before = now
