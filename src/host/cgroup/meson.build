cgroup = static_library('cgroup',
  'cgroup.c',
  'control.c',
  'gate.c',
  'gate_attach.c',
  'gate_program.c',
  'host.c',
  'limit.c',
  'stray.c',
  'tree.c',
  dependencies: jansson_dep,
  kwargs: module)
cgroup_dep = declare_dependency(link_with: cgroup,
  dependencies: [parse_dep])
