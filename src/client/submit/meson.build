submit = static_library('submit',
  'attach.c',
  'change.c',
  'command_check.c',
  'gpu_launcher.c',
  'job_options.c',
  'job_spec.c',
  'preflight.c',
  'run.c',
  'submission.c',
  dependencies: jansson_dep,
  kwargs: module)
submit_dep = declare_dependency(link_with: submit,
  dependencies: [command_dep])
