jobdir = static_library('jobdir',
  'jobdir.c',
  'fsync_policy.c',
  'status_json.c',
  'spare_files.c',
  'spec_json.c',
  dependencies: jansson_dep,
  kwargs: module)
jobdir_dep = declare_dependency(link_with: jobdir,
  dependencies: [proto_dep])
