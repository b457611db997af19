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
