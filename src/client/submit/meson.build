submit = static_library('submit',
  'attach.c',
  'change.c',
  'gpu_launcher.c',
  'options.c',
  'preflight.c',
  'program.c',
  'run.c',
  'spec.c',
  'submission.c',
  dependencies: jansson_dep,
  kwargs: module)
submit_dep = declare_dependency(link_with: submit,
  dependencies: [command_dep])
