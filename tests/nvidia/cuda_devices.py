"""cuda_devices.py DIRECTORY - the devices that NVIDIA's libcuda shows to this process.

Writes their UUIDs, without a prefix and in CUDA's order, to DIRECTORY/PID.json, together with the
variable in which Divvy names the allocation. No visible device is an empty list; any other error
of cuInit is a failure.
"""

import ctypes
import json
import os
import pathlib
import sys
import uuid

NO_DEVICE = 100
CUDA = ctypes.CDLL("/etc/nvidia-standin/cuda/libcuda.so.1")


def check(result):
    assert result == 0, f"CUDA error {result}"


def uuid_of(ordinal):
    device, raw = ctypes.c_int(), ctypes.create_string_buffer(16)
    check(CUDA.cuDeviceGet(ctypes.byref(device), ordinal))
    check(CUDA.cuDeviceGetUuid_v2(raw, device))
    return str(uuid.UUID(bytes=raw.raw))


def devices():
    result, count = CUDA.cuInit(0), ctypes.c_int()
    if result == NO_DEVICE:
        return []
    check(result)
    check(CUDA.cuDeviceGetCount(ctypes.byref(count)))
    return [uuid_of(ordinal) for ordinal in range(count.value)]


report = pathlib.Path(sys.argv[1], f"{os.getpid()}.new")
report.write_text(json.dumps({"seen": devices(), "allocated": os.environ.get("NVIDIA_VISIBLE_DEVICES")}))
report.rename(report.with_suffix(".json"))
