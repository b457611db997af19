"""sim_client.py - calls the simulated NVML and CUDA libraries from another process."""
import json
import sys

import harness
from harness import run

CLIENT = """
import json
from ctypes import *
nvml, cuda, out = CDLL("libnvidia-ml.so.1"), CDLL("libcuda.so.1"), create_string_buffer(4096)
init, gpus = nvml.nvmlInit_v2(), [c_void_p(), c_void_p()]
found = [nvml.nvmlDeviceGetHandleByIndex_v2(i, byref(gpu)) for i, gpu in enumerate(gpus)]
def each(function): return [nvml[function](gpu, out) for gpu in gpus]
"""


def ask(machine, expression, **env):
    return json.loads(run(sys.executable, "-c", f"{CLIENT}print(json.dumps({expression}))",
                          env={**machine.env, **env}).stdout)


def nvml(box, *words):
    said = harness.run(sys.executable, harness.SOURCE / "tests/lib/nvml_calls.py", *words, env=box.machine.env)
    answer = json.loads(said.stdout)
    assert answer["rc"] == 0, answer
    return answer
