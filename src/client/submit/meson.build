submit = static_library('submit',
  'attach_subcommand.c',
  'change_options.c',
  'command_check.c',
  'distributed_launcher.c',
  'job_options.c',
  'job_spec.c',
  'preflight.c',
  'run_subcommand.c',
  'submission.c',
  dependencies: jansson_dep,
  kwargs: module)
submit_dep = declare_dependency(link_with: submit,
  dependencies: [command_dep])
