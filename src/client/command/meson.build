command = static_library('command',
  'filter.c',
  'hint.c',
  'ids.c',
  'interrupt.c',
  'names.c',
  'period.c',
  'session.c',
  'verb.c',
  dependencies: jansson_dep,
  kwargs: module)
command_dep = declare_dependency(link_with: command,
  dependencies: [render_dep, rpc_dep, slurm_options_dep])
