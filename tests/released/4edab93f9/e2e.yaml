# Why the end-to-end tests of 4edab93f9 fail on the current build. ../old_suite.py describes the format.

- class: added
  cause: Every GPU job has CUDA_MPS_PIPE_DIRECTORY, so that one user's daemon cannot break CUDA in other jobs.
  replace:
    - [test_mps, '/0.0"}).stdout == "\n"', '/0.0"}).stdout.startswith("/tmp/divvy-mps-")']
    - [test_mps, 'if line.startswith("CUDA_MPS_")}', 'if line.startswith("CUDA_MPS_") and "/tmp/divvy-mps-" not in line}']
    - [test_oom_rerun, '"${CUDA_MPS_PIPE_DIRECTORY:+MPS}"', '$(test -d "$CUDA_MPS_PIPE_DIRECTORY" && echo MPS)']

- class: internals
  cause: divvyd.service creates the state directory with mkdir, and the test takes that path for one of Divvy's programs.
  replace:
    - [test_relocation, 'and "/divvy" in line and prefix', 'and "/divvy" in line.replace("/var/lib/divvy", "") and prefix']

- class: corrected
  cause: A lower max_time stranded every waiting job without --time. Such a job now gets the limit of a new job.
  replace:
    - [test_readmission, '((), "soft_defaults: on\nmax_time: 7d",', '(("--time", "7d"), "soft_defaults: on\nmax_time: 7d",']

- class: corrected
  cause: A login that was older than its user's group escaped the group's account, or was refused. The directory's groups now count.
  sites:
    test_people: "106"

- class: corrected
  cause: A small job grew to one of the last two free GPUs, and left no room for later users. It now needs three for a whole GPU.
  replace:
    - [test_initial_policy, 'a100-80gb:2', 'a100-80gb:3']
    - [test_initial_policy, '{memory: 64G}', '{memory: 96G}']

- class: added
  cause: Divvy creates vGPUs that share a GPU instance instead of refusing them, and apply makes existing ones persistent.
  replace:
    - [test_shared_instances, 'host.refusal(request("apply", "DC-1-12QGFX:8"))', '""']
  sites:
    test_shared_instances: 19 32.1

- class: corrected
  cause: The simulator started a VM in a shared GPU instance without a compute instance, which NVIDIA's guide requires.
  sites:
    test_shared_instances: "33"

- class: added
  cause: GET /v1/reload has the field shortened_jobs.
  sites:
    test_openapi: 172 172/79

- class: wording
  cause: The note after a rerun no longer advises --gpus 1, which can give a smaller GPU.
  replace:
    - [test_oom_rerun, 'Next time, request --gpus 1"', 'Next time, request a larger --gpu-mem"']

- class: internals
  cause: The tests with a real Docker daemon have moved unchanged to tests/long/programs, whose stage provides the daemon.
  skips: [needs dockerd]

- class: added
  cause: For fair turns, the endpoint asks a server for its capacity. The tests' server took these requests for a client's.
  replace:
    - [endpoint_program, 'startswith(b"GET /v1/models HTTP/1.0")', 'startswith(tuple(b"GET /%s HTTP/1.0" % path for path in (b"v1/models", b"props", b"metrics", b"v1/loads")))']
