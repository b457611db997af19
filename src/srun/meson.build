srun = static_library('srun_words', '../cmd/slurm/srun/cards.c', '../cmd/slurm/srun/env.c', '../cmd/slurm/srun/label.c', '../cmd/slurm/srun/names.c', '../cmd/slurm/srun/words.c', include_directories: src_inc)
srun_dep = declare_dependency(link_with: srun, dependencies: [client_dep])
# In a folder of its own, which is put on the PATH of jobs that look for it.
executable('srun', '../cmd/slurm/srun/main.c', dependencies: srun_dep, include_directories: src_inc,
  link_args: static_programs ? ['-static'] : [],
  install: true, install_dir: get_option('libexecdir') / 'divvy' / 'slurm')
# The build has the others there, too, as an installation has them.
custom_target('slurm-links', output: slurm_command_names, depends: commands, build_by_default: true,
  command: ['sh', '-c', 'cd "$0" && for name in "$@"; do ln -sf ../commands/slurm-commands "$name"; done',
    meson.current_build_dir(), slurm_command_names])
