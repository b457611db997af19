slurm_format = static_library('slurm_format',
  'columns.c',
  'columns_rare.c',
  'form.c',
  'json.c',
  'json_accounts.c',
  'node.c',
  'order.c',
  'shares.c',
  'words.c',
  dependencies: jansson_dep,
  kwargs: module)
slurm_format_dep = declare_dependency(link_with: slurm_format,
  dependencies: [slurm_conf_dep])
