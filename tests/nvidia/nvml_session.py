"""nvml_session.py - a long NVML session, for the tests of the stand-in.

Reads one command per line, and prints one line of JSON for each:

    handle GPU   the result of getting the GPU's handle, which makes this process a client of it
    listen GPU   the result of registering for XIDs
    event MS     [XID, GPU instance, compute instance] of the next event, or null after a timeout
    memory GPU   the result of a query that touches the GPU
    slices GPU   queries the GPU's first slice again and again, and never answers
"""

import ctypes
import json
import os
import sys

NVML = ctypes.CDLL(os.environ["DIVVY_NVML"])
XID_EVENTS = ctypes.c_ulonglong(8)
TIMEOUT = 10


class Event(ctypes.Structure):
    _fields_ = [
        ("device", ctypes.c_void_p),
        ("type", ctypes.c_ulonglong),
        ("xid", ctypes.c_ulonglong),
        ("gi", ctypes.c_int),
        ("ci", ctypes.c_int),
    ]


device, events = ctypes.c_void_p(), ctypes.c_void_p()


def handle(gpu):
    return NVML.nvmlDeviceGetHandleByIndex_v2(gpu, ctypes.byref(device))


def listen(gpu):
    return (
        handle(gpu)
        or NVML.nvmlEventSetCreate(ctypes.byref(events))
        or NVML.nvmlDeviceRegisterEvents(device, XID_EVENTS, events)
    )


def event(milliseconds):
    seen = Event()
    result = NVML.nvmlEventSetWait_v2(events, ctypes.byref(seen), milliseconds)
    assert result in (0, TIMEOUT), result
    return None if result else [seen.xid, seen.gi, seen.ci]


def memory(gpu):
    return handle(gpu) or NVML.nvmlDeviceGetMemoryInfo(device, (ctypes.c_ulonglong * 3)())


def slices(gpu):
    first = ctypes.c_void_p()
    assert not handle(gpu) and not NVML.nvmlDeviceGetMigDeviceHandleByIndex(device, 0, ctypes.byref(first))
    while True:
        NVML.nvmlDeviceGetAttributes_v2(first, (ctypes.c_ulonglong * 5)())


print(NVML.nvmlInit_v2(), flush=True)
for command, number in map(str.split, sys.stdin):
    print(json.dumps(globals()[command](int(number))), flush=True)
