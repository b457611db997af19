slurm_client = static_library('slurm_client',
  'api.c',
  'gpu_gres.c',
  'job_actions.c',
  'job_query.c',
  'job_rows.c',
  'program.c',
  'purged_dependency.c',
  'submit_command.c',
  'usage.c',
  dependencies: jansson_dep,
  kwargs: module)
slurm_client_dep = declare_dependency(link_with: slurm_client,
  dependencies: [proto_dep])
