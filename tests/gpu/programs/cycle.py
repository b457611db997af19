"""cycle.py PID - moves a process's GPU memory to RAM and back without Divvy, and prints the seconds of each move."""

import ctypes
import sys
import time

cuda = ctypes.CDLL("libcuda.so.1")
assert cuda.cuInit(0) == 0
for calls in ("Lock", "Checkpoint"), ("Restore", "Unlock"):
    began = time.monotonic()
    for call in calls:
        if code := getattr(cuda, f"cuCheckpointProcess{call}")(int(sys.argv[1]), ctypes.create_string_buffer(64)):
            sys.exit(f"{call} failed with CUDA error {code}")
    print(time.monotonic() - began)
