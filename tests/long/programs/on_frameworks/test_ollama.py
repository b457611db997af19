"""Ollama chooses its models' layers by the GPU memory that it finds at its start."""
import re

import frameworks
import harness
import shim_jobs

OFFLINE = ("unshare", "--map-root-user", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh")


def discover(box, ollama, *request):
    """The fields of the log line about its GPU."""
    log = box.folder / f"ollama{len(request)}.log"
    job = box.divvy.submit(*request, "--output", log, "--env", f"HOME={box.folder}", "--", *OFFLINE, *ollama, "serve")
    line = harness.until(lambda: log.exists() and re.search('msg="inference compute" (.*)\n', log.read_text()),
                         "Ollama lists its GPUs", 10 * harness.PATIENCE, 0.2)[1]
    box.divvy.run("cancel", job)
    box.divvy.wait(job)
    return {key: value.strip('"') for key, value in re.findall(r'(\w+)=("[^"]*"|\S*)', line)}


def test_it_sees_its_share_only_under_the_shim(box, ollama):
    shim_jobs.serve(box, "rtx4090", *frameworks.DRIVER)
    gpu = discover(box, ollama, "--gpu-mem", "6G")
    assert (gpu["library"], gpu["total"]) == ("CUDA", "6.0 GiB")
    assert 5.5 <= float(gpu["available"].removesuffix(" GiB")) <= 6
    assert discover(box, ollama, "--gpu-mem", "6G", "--no-shim")["total"] == "24.0 GiB"
