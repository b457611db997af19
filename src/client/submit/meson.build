submit = static_library('submit',
  'attach.c',
  'change.c',
  'gpu_launcher.c',
  'job_options.c',
  'preflight.c',
  'command_check.c',
  'run.c',
  'job_spec.c',
  'submission.c',
  dependencies: jansson_dep,
  kwargs: module)
submit_dep = declare_dependency(link_with: submit,
  dependencies: [command_dep])
