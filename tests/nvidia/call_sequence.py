"""Seeded NVML calls that read and change the first GPU of a PairedSession."""

from nvml_caller import keep, versioned, words
from paired_session import DEVICE_QUERIES, NUMBER

GPU = "gpu0"
SHARED_ENGINES = 0
UNKNOWN_IDS = 6, 77  # an A30 has the first
# On an A100 and an H100: the IDs of the profiles, and their sizes in memory units.
UNITS = {0: 8, 5: 4, 9: 4, 14: 2, 15: 2, 19: 1, 20: 1}
PROFILE_INDEXES = range(11)
SECOND_OF_ONE_SLICE = 7  # where it is offered is a listed difference, so it is created only if both offer it
COMPUTE_PROFILES = (0, 1, 2, 3, 4, SECOND_OF_ONE_SLICE)  # an ID is also the index
GPU_INSTANCE_IDS = range(15)
COMPUTE_INSTANCE_IDS = range(7)
MIG_DEVICE_INDEXES = range(15)  # a long session can use more than seven
PLACEMENTS, ROOM = words(16), words(1, 8)


def find_gpus(session):
    session.call("nvmlDeviceGetCount_v2", NUMBER)
    found = (session.find(f"gpu{i}", "nvmlDeviceGetHandleByIndex_v2", i) for i in range(3))
    return [gpu for gpu in found if gpu]


def find_instance(session, number):
    return session.find(f"{GPU}/gi{number}", "nvmlDeviceGetGpuInstanceById", number, on=GPU)


def find_compute_instance(session, gi, number):
    return session.find(f"{gi}/ci{number}", "nvmlGpuInstanceGetComputeInstanceById", number, on=gi)


def find_mig_device(session, index):
    return session.find(f"{GPU}/mig{index}", "nvmlDeviceGetMigDeviceHandleByIndex", index, on=GPU)


def read_profile(session, index):
    session.call("nvmlDeviceGetGpuInstanceProfileInfo", index, words(12), on=GPU)
    for version in 2, 3, 4:
        session.call("nvmlDeviceGetGpuInstanceProfileInfoV", index, versioned(version, 38), on=GPU)


def read_instances(session, profile):
    session.call("nvmlDeviceGetGpuInstancePossiblePlacements_v2", profile, PLACEMENTS, ROOM, on=GPU)
    session.call("nvmlDeviceGetGpuInstanceRemainingCapacity", profile, NUMBER, on=GPU)
    listed = session.call("nvmlDeviceGetGpuInstances", profile, keep("listed"), NUMBER, on=GPU)
    if listed and listed[0] != [0]:
        read_instance(session, "listed")


def read_instance(session, gi):
    return session.call("nvmlGpuInstanceGetInfo", words(6, hidden=range(2)), on=gi)


def read_compute_profile(session, gi, index):
    function = "nvmlGpuInstanceGetComputeInstanceProfileInfo"
    session.call(function, index, SHARED_ENGINES, words(9), on=gi)
    for structure in versioned(2, 34), versioned(3, 35):
        session.call(function + "V", index, SHARED_ENGINES, structure, on=gi)


def read_compute_instances(session, gi, profile):
    prefix = "nvmlGpuInstanceGetComputeInstance"
    session.call(prefix + "PossiblePlacements", profile, PLACEMENTS, ROOM, on=gi)
    session.call(prefix + "RemainingCapacity", profile, NUMBER, on=gi)
    listed = session.call(prefix + "s", profile, keep("listed"), NUMBER, on=gi)
    if listed and listed[0] != [0]:
        read_compute_instance(session, "listed")


def read_compute_instance(session, ci):
    session.call("nvmlComputeInstanceGetInfo_v2", words(8, hidden=range(4)), on=ci)


def survey(session, addresses=()):
    """Asks everything about every GPU and slice. `addresses` are PCI addresses and UUIDs."""
    for address in addresses:
        by = "UUID" if "-" in address else "PciBusId_v2"
        session.call(f"nvmlDeviceGetHandleBy{by}", address, keep("found"))
    devices = find_gpus(session)
    devices += filter(None, (find_mig_device(session, index) for index in MIG_DEVICE_INDEXES))
    for device in devices:
        for query in DEVICE_QUERIES:
            session.query(device, query)
    for index in PROFILE_INDEXES:
        read_profile(session, index)
    for profile in *UNITS, *UNKNOWN_IDS:
        read_instances(session, profile)
    for gi in filter(None, (find_instance(session, number) for number in GPU_INSTANCE_IDS)):
        read_instance(session, gi)
        for profile in COMPUTE_PROFILES:
            read_compute_profile(session, gi, profile)
            read_compute_instances(session, gi, profile)
        for number in COMPUTE_INSTANCE_IDS:
            if ci := find_compute_instance(session, gi, number):
                read_compute_instance(session, ci)


def set_mode(session, on):
    """Returns whether the mode has changed."""
    return session.call("nvmlDeviceSetMigMode", int(on), NUMBER, on=GPU) == [[0]]


def create_instance(session, profile, start=None):
    """Returns the new instance's name, or None."""
    if start is None:
        created = session.find("new", "nvmlDeviceCreateGpuInstance", profile, on=GPU)
    else:
        placement = words(2, start, UNITS.get(profile, 1))
        function = "nvmlDeviceCreateGpuInstanceWithPlacement"
        created = session.find("new", function, profile, placement, on=GPU)
    info = created and read_instance(session, created)
    return info and find_instance(session, info[0][2])


def create_compute_instance(session, gi, profile, placement=None):
    function = "nvmlGpuInstanceCreateComputeInstance"
    if placement:
        created = session.find("new", function + "WithPlacement", profile, words(2, *placement), on=gi)
    else:
        created = session.find("new", function, profile, on=gi)
    if created:
        read_compute_instance(session, created)


def destroy_compute_instances(session, gi, numbers=COMPUTE_INSTANCE_IDS):
    for number in numbers:
        if ci := find_compute_instance(session, gi, number):
            session.destroy("nvmlComputeInstanceDestroy", ci)


def destroy_all(session):
    for gi in filter(None, (find_instance(session, number) for number in GPU_INSTANCE_IDS)):
        destroy_compute_instances(session, gi)
        session.destroy("nvmlGpuInstanceDestroy", gi)


class RandomCalls:
    """Each step is a few calls. Most concern instances that exist, and some use an old handle."""

    def __init__(self, random, existing):
        """`existing` returns the IDs of the GPU instances."""
        self.random, self.existing = random, existing

    def some_instance(self, session):
        known = sorted(name for name in session.handles if name.count("/") == 1 and "/gi" in name)
        if known and self.random.random() < 0.15:
            return self.random.choice(known)
        return find_instance(session, self.random.choice(self.existing() or GPU_INSTANCE_IDS))

    def old_handle(self, session, kind):
        known = sorted(name for name in session.handles if f"/{kind}" in name)
        return self.random.choice(known) if known else None

    def read(self, session):
        choice = self.random.choice
        match choice(["instances", "device", "old device", "old compute instance", *["instance"] * 4]):
            case "instances":
                read_instances(session, choice([*UNITS]))
            case "device":
                self.read_device(session, find_mig_device(session, choice([0, 0, 1, 2, 3])))
            case "old device":
                self.read_device(session, self.old_handle(session, "mig"))
            case "old compute instance" if ci := self.old_handle(session, "ci"):
                read_compute_instance(session, ci)
            case "instance" if gi := self.some_instance(session):
                self.read_within(session, gi)

    def read_device(self, session, device):
        queries = "Name", "UUID", "Attributes_v2", "GpuInstanceId", "ComputeInstanceId", "MemoryInfo"
        for query in self.random.sample(queries, 3) if device else ():
            session.query(device, query)

    def read_within(self, session, gi):
        choice = self.random.choice
        read_instance(session, gi)
        match choice(["profile", "list", "by ID"]):
            case "profile":
                read_compute_profile(session, gi, choice(COMPUTE_PROFILES))
            case "list":
                read_compute_instances(session, gi, choice(COMPUTE_PROFILES))
            case "by ID" if ci := find_compute_instance(session, gi, choice([0, 0, 1, 2])):
                read_compute_instance(session, ci)

    def change(self, session):
        choice = self.random.choice
        kind = choice(["create", "create", "destroy", "destroy", "divide", "divide", "divide", "join"])
        if kind == "create":
            profile = choice([*UNITS])
            gi = create_instance(session, profile, choice([None, 0, 0, 2, 4, 6]))
        else:
            gi = self.some_instance(session)
        if gi and kind in ("create", "divide"):
            self.divide(session, gi)
        elif gi and kind == "join":
            destroy_compute_instances(session, gi, [choice([0, 0, 1, 2])])
        elif gi:
            if self.random.random() < 0.8:
                destroy_compute_instances(session, gi)
            session.destroy("nvmlGpuInstanceDestroy", gi)

    def divide(self, session, gi):
        profile = self.random.choice([0, 0, 1, *COMPUTE_PROFILES])
        placement = None
        if self.random.random() < 0.8:
            read_compute_profile(session, gi, profile)
        if self.random.random() < 0.5 or profile == SECOND_OF_ONE_SLICE:
            function = "nvmlGpuInstanceGetComputeInstancePossiblePlacements"
            possible = session.call(function, profile, PLACEMENTS, ROOM, on=gi)
            if possible and possible[1] != [0]:
                at = 2 * self.random.randrange(possible[1][0])
                placement = possible[0][at : at + 2]
        if placement or profile != SECOND_OF_ONE_SLICE:
            create_compute_instance(session, gi, profile, placement)
