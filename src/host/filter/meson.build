host_filter = static_library('host_filter',
  'discover.c',
  'drop_ins.c',
  'host_filter.c',
  'logins.c',
  'markers.c',
  'policy.c',
  'policy_json.c',
  'rules.c',
  dependencies: jansson_dep,
  kwargs: module)
host_filter_dep = declare_dependency(link_with: host_filter,
  dependencies: [cgroup_dep, config_dep, driver_dep, dl_dep])
