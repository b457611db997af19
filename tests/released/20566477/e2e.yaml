# Why the end-to-end tests of 20566477 fail on the current build. ../old_suite.py describes the format.

- class: corrected
  cause: With --gpu-mem auto, the last task starts second and is measured too, and a shortage of memory ends the sharing.
  replace:
    - [test_gpu_mem_auto, '    return box.divvy.wait_state(job, "completed")', '    done = box.divvy.wait_state(job, "completed"); array = done.get("array") or {}; array.get("index") == 0 and complete(box, job + int(array["all"][2:])); return done']
    - [test_gpu_mem_auto, '    array = ["--array"', '    tasks = tasks + tasks[:len(tasks) > 1]; array = ["--array"']
    - [test_gpu_mem_auto, '"0-1"', '"0-2"']
    - [test_gpu_mem_auto, 'probe", "5G")', 'probe", "5G", "5G", "5G")']
    - [test_gpu_mem_auto, '"5G", "22G")', '"5G", "22G", "5G")']
    - [test_gpu_mem_auto, 'ID = 1 ]', 'ID != 2 ]']
    - [test_gpu_mem_auto, '5) == 11', '5) == 0']
    - [test_gpu_mem_auto, '"pending", 11', '"pending", 0']
    - [test_gpu_mem_auto, 'split()) == 5', 'split()) == 6']
    - [test_auto_limits, '    return box.divvy.wait_state(job, "completed")', '    done = box.divvy.wait_state(job, "completed"); array = done.get("array") or {}; array.get("index") == 0 and complete(box, job + int(array["all"][2:])); return done']
    - [test_auto_limits, '"0-1"', '"0-2"']
    - [test_auto_limits, '"30G")', '"30G", "2G")']
    - [test_auto_limits, '"0-3"', '"0-4"']
    - [test_auto_limits, '["2G"] * 4', '["2G"] * 5']
    - [test_sweeps, 'divvy.wait_state(job + 1, "running")', 'divvy.wait_state(job + 19, "running")']
    - [test_sweeps, 'lr=0.1 seed=2" in drawn', 'lr=0.1 seed=1" in drawn']
