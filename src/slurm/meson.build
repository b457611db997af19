slurm = static_library('slurm', 'conf/check.c', 'conf/check_devices.c', 'conf/check_jobs.c', 'format/columns.c', 'format/columns_rare.c', 'conf/counts.c', 'format/form.c', 'conf/gres.c', 'conf/jobs.c',
  'conf/adopt.c', 'conf/adopt_gres.c', 'conf/edit.c', 'conf/job_submit.c',
  'format/json.c', 'format/order.c', 'format/json_accounts.c',
  'conf/lines.c', 'format/node.c',
  'conf/read.c', 'format/shares.c', 'format/words.c', 'conf/write.c',
  include_directories: src_inc,
  dependencies: [grant_dep, plan_dep])
slurm_dep = declare_dependency(link_with: slurm, dependencies: [grant_dep, plan_dep])
