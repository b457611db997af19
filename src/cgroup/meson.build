cgroup = static_library('cgroup',
  '../host/cgroup/cgroup.c', '../host/cgroup/control.c', '../host/cgroup/gate.c', '../host/cgroup/gate_attach.c', '../host/cgroup/gate_program.c', '../host/cgroup/host.c', '../host/cgroup/limit.c',
  '../host/cgroup/stray.c', '../host/cgroup/tree.c',
  include_directories: src_inc)
cgroup_dep = declare_dependency(link_with: cgroup, dependencies: [base_dep])
