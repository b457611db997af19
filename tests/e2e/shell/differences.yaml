# The accepted differences between a job and a shell. Each entry has:
#
#   programs, ways   where it applies; without the key, everywhere
#   in               a regular expression for the parts of the outcome that may differ
#   reason           why Divvy does not give the shell's result
#   told             a regular expression that the submission or `divvy show` must print
#   sometimes        true if it depends on timing. Otherwise the test fails when the difference is gone.

- programs: [growing_batches, largest_batches_in_the_middle]
  ways: [slice]
  in: stdout [23]|file code/net/result[23]
  reason: The user requested a slice with less memory than the larger batch needs.
  told: 3g\.20gb

- programs: [largest_batches_in_the_middle]
  ways: [auto]
  in: stdout [23]|file code/net/result[23]
  reason: Only the first and the last task are measured, so the two large tasks share the GPU.
  told: may have been short of GPU memory
  sometimes: true

- programs: [unfinished_upload]
  in: file uploaded
  reason: A job's background processes end with its command, so that the next job gets the GPU.
  told: "stopped its other processes: .*bash"

- programs: [default_python_path]
  ways: [share, auto, edited]
  in: (status|stdout|stderr) \d
  reason: The PyTorch hook is in PYTHONPATH, so the script does not use its default value.
  told: \$\{PYTHONPATH:-

- programs: [copy_the_settings_with_cp]
  ways: [edited]
  in: file code/net/runs/\d/config.yaml
  reason: Files are frozen only for Python, shells and cat, so cp copies the edited file.
  told: "read the current version [^:]*: config.yaml"

- programs: [record_the_commit]
  ways: [edited]
  in: stdout \d|file code/net/logs/\d.log
  reason: Git sees the real project. Otherwise a job's commit would undo the user's edits.
  told: "read the current version [^:]*: train.sh"

- programs: [generated_module, check_out_each_variant]
  ways: [edited]
  in: file lost edit of (version.py|model.sh)
  reason: The job's writes reach the project, where they replace the user's later edit.
  told: "(version.py|model.sh); the changed versions are kept in"

- programs: [python_rewrites_the_settings]
  ways: [edited]
  in: stdout \d
  reason: A file that the job opens for writing is no longer frozen, so the job also reads the edit.
  told: "changed after the submission: config.yaml"
