srun = static_library('srun',
  'env.c',
  'filename_pattern.c',
  'gpu_binding.c',
  'options.c',
  'output_label.c',
  dependencies: jansson_dep,
  kwargs: module)
srun_dep = declare_dependency(link_with: srun,
  dependencies: [rpc_dep])
srun_program = executable('srun', 'main.c', dependencies: srun_dep,
  kwargs: static_program,
  install: true, install_dir: get_option('libexecdir') / 'divvy' / 'slurm')
