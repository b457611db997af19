# Arguments of every module's library. Its own directory is kept off the include path, where a
# header such as limits.h or yaml.h would hide the system's.
module = {'include_directories': src_inc, 'implicit_include_directories': false}

# The same for the modules in which the scheduler and the model tests spend their time. They are fully
# optimized even in the quick builds of scripts/check and scripts/install-user, which are not for debugging.
quick_test_build = get_option('killpoints') and get_option('optimization') == '0' and not get_option('debug')
quick_installation = get_option('optimization') == 'g' and not get_option('debug')
quick_build = quick_test_build or quick_installation
hot_module = module + (quick_build ? {'override_options': 'optimization=2'} : {})

# meson's own precompiled headers would be compiled once for each module. If this one is missing or
# its options differ, gcc reads the plain header instead.
configure_file(input: '../dist/portable/system_headers.h', output: 'system_headers.h', copy: true)
with_system_headers = {'c_args': ['-include', 'src/system_headers.h', '-Wno-invalid-pch']}
if quick_build and cc.get_id() == 'gcc'
  run_command(cc.cmd_array(), '-std=gnu23', '-O' + get_option('optimization'), '-fPIC', '-D_GNU_SOURCE',
    '-D_FILE_OFFSET_BITS=64', fortify_args, meson.current_build_dir() / 'system_headers.h', check: false)
  module += with_system_headers
elif get_option('fuzz')
  # CI makes this build, and so finds a name that collides with those headers.
  module += with_system_headers
endif

# In layer order. tests/lint checks the includes against the table in ARCHITECTURE.md.
subdir('base')
subdir('core')
subdir('config')
subdir('host')
subdir('slurm')
subdir('doctor')
subdir('libdivvy')
subdir('client')
subdir('sim')
subdir('daemon')
subdir('supervise')
subdir('cmd')

# Programs are declared here, so that they are built into one directory and find each other.
divvy_sim = executable('divvy-sim', 'sim/command/command.c', dependencies: sim_command_dep, install: true)
executable('divvy-probe', 'sim/probe/probe.c', 'sim/probe/probe_cuda_loader.c', 'sim/probe/probe_load.c',
  'sim/probe/probe_nodes.c', 'sim/probe/probe_pattern.c',
  include_directories: src_inc, dependencies: [cuda_work_dep, jansson_dep],
  install: true)
# Static, because one starts for every attempt and dynamic loading is half of its start-up time.
# It does not use NSS, which static glibc lacks.
executable('divvy-supervise', 'supervise/main.c', dependencies: supervise_dep,
  kwargs: static_program,
  install: true, install_dir: get_option('libexecdir') / 'divvy')
# Static, because divvyd's pod copies it to nodes of any distribution.
executable('divvy-cdi-hook', 'cmd/cdi-hook/cdi_hook.c', dependencies: grant_dep,
  kwargs: static_program,
  install: true, install_dir: get_option('libexecdir') / 'divvy')
# Static, because it also runs inside containers.
executable('divvy-replica', 'cmd/replica/main.c', dependencies: replica_dep,
  kwargs: static_program,
  install: true, install_dir: get_option('libexecdir') / 'divvy')
executable('divvy-endpoint', 'cmd/endpoint/main.c', dependencies: [endpoint_dep, tcp_dep],
  install: true, install_dir: get_option('libexecdir') / 'divvy')
executable('divvy-share', 'cmd/share/main.c', 'cmd/share/arbiter.c',
  dependencies: [shimdir_dep, sharing_dep],
  install: true, install_dir: get_option('libexecdir') / 'divvy')
executable('divvy-check-cuda', 'cmd/check-cuda/main.c', 'cmd/check-cuda/check.c',
  'cmd/check-cuda/pause_proof.c',
  dependencies: [cgroup_dep, checkpoint_dep, driver_dep],
  install: true, install_dir: get_option('libexecdir') / 'divvy')
executable('divvy-checkpoint', 'cmd/checkpoint/main.c', 'cmd/checkpoint/moves.c',
  dependencies: [checkpoint_dep, driver_dep],
  install: true, install_dir: get_option('libexecdir') / 'divvy')
executable('divvy-bench', 'cmd/bench/main.c',
  dependencies: [bench_dep, cuda_work_dep],
  install: true, install_dir: get_option('libexecdir') / 'divvy')
# The user's own Python runs it, so the package needs none.
configure_file(input: 'cmd/divvy/ide/divvy_kernel.py', output: 'divvy_kernel.py', copy: true,
  install_dir: get_option('libexecdir') / 'divvy')
configure_file(input: 'cmd/divvy/ide/divvy_private_port.py', output: 'divvy_private_port.py',
  copy: true, install_dir: get_option('libexecdir') / 'divvy')
configure_file(input: 'host/jobdir/pytorch_hook.py', output: 'pytorch_hook.py', copy: true,
  install_dir: get_option('libexecdir') / 'divvy')
configure_file(input: 'daemon/queue/divvy-restore-gpus', output: 'divvy-restore-gpus', copy: true,
  install_dir: get_option('libexecdir') / 'divvy', install_mode: 'rwxr-xr-x')
configure_file(input: 'daemon/notify/divvy-notify', output: 'divvy-notify', copy: true,
  install_dir: get_option('libexecdir') / 'divvy', install_mode: 'rwxr-xr-x')
if pam_dep.found()
  executable('divvy-session', 'supervise/pam/pam_helper.c', dependencies: [supervise_dep, pam_dep],
    install: true, install_dir: get_option('libexecdir') / 'divvy')
endif
executable('divvy', 'cmd/divvy/main.c', dependencies: subcommands_dep, install: true)
if curses_dep.found()
  executable('divvy-top', 'cmd/top/main.c', dependencies: top_dep,
    install: true, install_dir: get_option('libexecdir') / 'divvy')
endif
executable('divvy-web', 'cmd/web/main.c', web_assets, dependencies: web_dep,
  install: true, install_dir: get_option('libexecdir') / 'divvy')
if exporter_found
  executable('divvy-exporter', 'cmd/exporter/main.c', dependencies: exporter_dep, install: true,
    install_dir: get_option('sbindir'))
endif
executable('divvyd', 'daemon/main.c', dependencies: daemon_dep, install: true,
  install_dir: get_option('sbindir'))

# BUILD/src/srun has Slurm's commands, as the installed directory does. srun is a copy, because it
# looks for salloc next to its own file.
custom_target('slurm-directory', input: [srun_program, slurm_commands], output: 'srun',
  build_by_default: true,
  command: ['sh', '-ec', 'rm -rf "$0"; mkdir "$0"; cp "$1" "$0"; shift; ' +
      'for name; do ln -s ../cmd/slurm/slurm-commands "$0/$name"; done',
    '@OUTPUT@', '@INPUT0@', slurm_command_names])

# BUILD/src/shim has the CUDA shim's libraries, as LIBDIR/divvy/shim does.
custom_target('shim-directory', output: 'shim', build_by_default: true,
  command: ['ln', '-sfn', '../plugins/cuda', '@OUTPUT@'])

# Likewise for the library of --freeze.
custom_target('freeze-directory', output: 'freeze', build_by_default: true,
  command: ['ln', '-sfn', '../plugins/freeze', '@OUTPUT@'])
