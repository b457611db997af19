slurm = static_library('slurm', 'check.c', 'check_devices.c', 'check_jobs.c', 'columns.c', 'columns_rare.c', 'counts.c', 'form.c', 'gres.c', 'jobs.c',
  'adopt.c', 'adopt_gres.c', 'edit.c', 'job_submit.c',
  'json.c', 'order.c', 'json_accounts.c',
  'lines.c', 'node.c',
  'read.c', 'shares.c', 'words.c', 'write.c',
  include_directories: src_inc,
  dependencies: [grant_dep, plan_dep])
slurm_dep = declare_dependency(link_with: slurm, dependencies: [grant_dep, plan_dep])
