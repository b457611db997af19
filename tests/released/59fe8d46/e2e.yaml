# Why the end-to-end tests of 59fe8d46 fail on the current build. ../old_suite.py describes the format.

- class: corrected
  cause: Without a device filter, --bind index could select another job's GPU while any GPU can get MIG.
  replace:
    - [test_gpu_environment, '"h100-80gb-sxm:2", config="bind: auto\nisolation: none\n")', '"h100-80gb-sxm:2", mode="whole", config="bind: auto\nisolation: none\n")']
    - [test_gpu_environment, '    assert visible(divvy, "--gpu-mem", "8G", "--bind"', '    divvy.run("mode", "gpu1", "auto"); assert visible(divvy, "--gpu-mem", "8G", "--bind"']
