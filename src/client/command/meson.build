command = static_library('command',
  'job_filter.c',
  'option_hint.c',
  'job_ids.c',
  'interrupt.c',
  'name_check.c',
  'date_range.c',
  'session.c',
  'subcommand.c',
  dependencies: jansson_dep,
  kwargs: module)
command_dep = declare_dependency(link_with: command,
  dependencies: [render_dep, rpc_dep, slurm_options_dep])
