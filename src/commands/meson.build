# One program, and a link for each name by which it is called, beside srun: in a folder of its own,
# which is put on the PATH of jobs that look for it.
slurm_command_names = ['sacct', 'sacctmgr', 'salloc', 'sbatch', 'scancel', 'scontrol', 'sinfo', 'squeue', 'sshare']
commands = executable('slurm-commands',
  '../cmd/slurm/accounts.c', '../cmd/slurm/command.c', '../cmd/slurm/jobs.c', '../cmd/slurm/main.c', '../cmd/slurm/node.c', '../cmd/slurm/sacct.c', '../cmd/slurm/salloc.c', '../cmd/slurm/sbatch.c', '../cmd/slurm/scancel.c', '../cmd/slurm/scontrol.c', '../cmd/slurm/scontrol_show.c', '../cmd/slurm/scontrol_update.c',
  '../cmd/slurm/sinfo.c', '../cmd/slurm/squeue.c', '../cmd/slurm/variables.c',
  include_directories: src_inc, dependencies: [cli_dep],
  install: true, install_dir: get_option('libexecdir') / 'divvy')
meson.add_install_script('../cmd/slurm/install_links.sh', get_option('libexecdir') / 'divvy' / 'slurm', slurm_command_names)
