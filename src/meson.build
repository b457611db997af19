libexec_arg = '-DDIVVY_LIBEXECDIR="@0@"'.format(get_option('prefix') / get_option('libexecdir') / 'divvy')

# One static library per room, in the order in which rooms may include each
# other; tests/house holds the includes against the same table.
subdir('base')
subdir('model')
subdir('health')
subdir('referee')
subdir('words')
subdir('metrics')
subdir('config')
subdir('plan')
subdir('sched')
subdir('policy')
subdir('replay')
subdir('grant')
subdir('nvml')
subdir('driver')
subdir('apply')
subdir('slurm')
subdir('kubelet')
subdir('doctor')
subdir('cgroup')
subdir('jobdir')
subdir('supervise')
subdir('store')
subdir('api')
subdir('daemon')
subdir('client')
subdir('libdivvy')
subdir('cli')
subdir('commands')
subdir('srun')
subdir('sim')
if exporter_found
  subdir('exporter')
endif

# Programs are declared here, so that the build leaves them side by side.
divvy_sim = executable('divvy-sim', 'sim/command/command.c', dependencies: sim_command_dep, install: true)
executable('divvy-probe', 'sim/probe/probe.c', 'sim/probe/probe_nodes.c',
  include_directories: src_inc, dependencies: [base_dep, jansson_dep, dl_dep],
  install: true)
# One is started for every attempt, and half of what that costs is the loader's
# and its page faults. It asks no name service, which is what static glibc lacks.
executable('divvy-supervise', 'supervise/main.c', dependencies: supervise_dep,
  link_args: static_programs ? ['-static'] : [],
  install: true, install_dir: get_option('libexecdir') / 'divvy')
# Static, because divvyd's pod copies it to nodes of any distribution.
executable('divvy-cdi-hook', 'cmd/cdi-hook/cdi_hook.c', dependencies: grant_dep,
  link_args: static_programs ? ['-static'] : [],
  install: true, install_dir: get_option('libexecdir') / 'divvy')
if pam_dep.found()
  executable('divvy-session', 'supervise/pam/pam.c', dependencies: [supervise_dep, pam_dep],
    install: true, install_dir: get_option('libexecdir') / 'divvy')
endif
if static_programs
  executable('divvy', 'cmd/divvy/front.c', dependencies: cli_front_dep, objects: cli_front_objects,
    link_args: '-static', c_args: libexec_arg, install: true)
  executable('divvy-all', 'cmd/divvy/main.c', dependencies: cli_dep,
    install: true, install_dir: get_option('libexecdir') / 'divvy')
else
  executable('divvy', 'cmd/divvy/main.c', dependencies: cli_dep, install: true)
endif
if exporter_found
  executable('divvy-exporter', 'cmd/exporter/main.c', dependencies: exporter_dep, install: true,
    install_dir: get_option('sbindir'))
endif
executable('divvyd', 'daemon/main.c', dependencies: daemon_dep, install: true,
  install_dir: get_option('sbindir'),
  c_args: libexec_arg)
