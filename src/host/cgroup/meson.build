cgroup = static_library('cgroup',
  'cgroup.c',
  'cgroupfs.c',
  'detect_mounts.c',
  'device_filter.c',
  'device_filter_attach.c',
  'device_filter_bpf.c',
  'env_tracking.c',
  'limit.c',
  'processes.c',
  dependencies: jansson_dep,
  kwargs: module)
cgroup_dep = declare_dependency(link_with: cgroup,
  dependencies: [parse_dep])
