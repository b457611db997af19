# One program, with a link for each command. The links are installed next to srun, in a directory
# that is put on the PATH of jobs.
slurm_command_names = ['sacct', 'sacctmgr', 'salloc', 'sbatch', 'scancel', 'scontrol', 'sinfo', 'squeue', 'sshare']
slurm_commands = executable('slurm-commands',
  'command.c',
  'env_options.c',
  'job_query.c',
  'main.c',
  'node_query.c',
  'sacct.c',
  'salloc.c',
  'sbatch.c',
  'scancel.c',
  'scontrol.c',
  'scontrol_show.c',
  'scontrol_update.c',
  'sinfo.c',
  'squeue.c',
  'sshare_sacctmgr.c',
  dependencies: [submit_dep, slurm_format_dep],
  install: true, install_dir: get_option('libexecdir') / 'divvy',
  kwargs: module)
meson.add_install_script('install_links.sh', get_option('libexecdir') / 'divvy' / 'slurm', slurm_command_names)

subdir('srun')
