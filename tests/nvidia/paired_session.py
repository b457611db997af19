"""The same calls on two equal machines: one with NVIDIA's library, and one with the simulator's."""

import dataclasses

from nvml_caller import Caller, handle, keep, text, versioned, words

NUMBER, LONG = words(1), words(2)
COMPUTE_CLOCK, UNCORRECTED, VOLATILE, IN_SRAM = 1, 1, 0, 7
ECC_ERRORS_FIELD = words(10, 4, hidden=range(2, 6))  # without its times

# The queries of a GPU or a MIG device, without "nvmlDeviceGet", and their arguments after the handle.
DEVICE_QUERIES = {
    "AccountingMode": [NUMBER],
    "ApplicationsClock": [COMPUTE_CLOCK, NUMBER],
    "Architecture": [NUMBER],
    "Attributes_v2": [words(10)],
    "BAR1MemoryInfo": [words(6)],
    "Brand": [NUMBER],
    "C2cModeInfoV": [NUMBER],
    "ClockInfo": [COMPUTE_CLOCK, NUMBER],
    "ComputeInstanceId": [NUMBER],
    "ComputeMode": [NUMBER],
    "ComputeRunningProcesses_v3": [NUMBER, None],
    "CudaComputeCapability": [NUMBER, NUMBER],
    "CurrentClocksEventReasons": [LONG],
    "CurrentClocksThrottleReasons": [LONG],
    "DecoderUtilization": [NUMBER, NUMBER],
    "DeviceHandleFromMigDeviceHandle": [keep("parent")],
    "DisplayActive": [NUMBER],
    "DisplayMode": [NUMBER],
    "EccMode": [NUMBER, NUMBER],
    "EncoderUtilization": [NUMBER, NUMBER],
    "EnforcedPowerLimit": [NUMBER],
    "FieldValues": [1, ECC_ERRORS_FIELD],
    "GpuFabricInfo": [words(8)],
    "GpuInstanceId": [NUMBER],
    "GraphicsRunningProcesses_v3": [NUMBER, None],
    "Index": [NUMBER],
    "MPSComputeRunningProcesses_v3": [NUMBER, None],
    "MaxMigDeviceCount": [NUMBER],
    "MemoryErrorCounter": [UNCORRECTED, VOLATILE, IN_SRAM, LONG],
    "MemoryInfo": [words(6)],
    "MemoryInfo_v2": [versioned(2, 10)],
    "MigMode": [NUMBER, NUMBER],
    "MinorNumber": [NUMBER],
    "Name": [text(96), 96],
    "NumGpuCores": [NUMBER],
    "NumaNodeId": [NUMBER],
    "NvLinkState": [0, NUMBER],
    "PciInfo": [words(8)],
    "PciInfoExt": [versioned(1, 16)],
    "PciInfo_v2": [words(13)],
    "PciInfo_v3": [words(17)],
    "PerformanceState": [NUMBER],
    "PersistenceMode": [NUMBER],
    "PowerManagementLimitConstraints": [NUMBER, NUMBER],
    "PowerUsage": [NUMBER],
    "RemappedRows": [NUMBER] * 4,
    "RetiredPagesPendingStatus": [NUMBER],
    "Serial": [text(30), 30],
    "SupportedEventTypes": [LONG],
    "Temperature": [0, NUMBER],
    "TotalEccErrors": [UNCORRECTED, VOLATILE, LONG],
    "TotalEnergyConsumption": [LONG],
    "UUID": [text(96), 96],
    "UtilizationRates": [LONG],
    "VirtualizationMode": [NUMBER],
}


@dataclasses.dataclass(frozen=True)
class Call:
    role: str
    function: str
    target: str  # the handle's name: "gpu0", "gpu0/mig1", "gpu0/gi2" or "gpu0/gi2/ci0"
    numbers: tuple
    real: list
    simulated: list

    @property
    def differs(self):
        return self.real != self.simulated

    def __str__(self):
        call = f"{self.role}: {self.function}({', '.join(map(str, (self.target, *self.numbers)))})"
        return f"{call}\n  real      {self.real}\n  simulated {self.simulated}"


class PairedSession:
    """A session on each machine. It appends each call to `log`."""

    def __init__(self, role, real: Caller, simulated: Caller, log):
        self.role, self.callers, self.log = role, (real, simulated), log
        self.handles = set()  # the names that both sessions have, also of instances that others destroyed

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for caller in self.callers:
            caller.close()

    def call(self, function, *arguments, on=None):
        """Returns the output arguments if both calls succeed, and else None."""
        passed = (handle(on), *arguments) if on else arguments
        for caller in self.callers:
            caller.send(function, *passed)
        real, simulated = (caller.receive() for caller in self.callers)
        numbers = tuple(a for a in arguments if isinstance(a, (int, str)))
        self.log.append(Call(self.role, function, on or "", numbers, real, simulated))
        return real[1:] if real[0] == simulated[0] == "SUCCESS" else None

    def find(self, name, function, *arguments, on=None):
        """Calls a function that ends with a handle to return. Returns `name` if it succeeds."""
        if self.call(function, *arguments, keep(name), on=on) is None:
            return None
        self.handles.add(name)
        return name

    def destroy(self, function, instance):
        """The library frees the handles of the instance and its parts, so they are dropped."""
        if self.call(function, on=instance) is not None:
            self.handles = {name for name in self.handles if not f"{name}/".startswith(f"{instance}/")}

    def query(self, device, query):
        return self.call(f"nvmlDeviceGet{query}", *DEVICE_QUERIES[query], on=device)
