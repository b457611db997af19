jobdir = static_library('jobdir',
  'jobdir.c',
  'mount.c',
  'record.c',
  'spare.c',
  'spec.c',
  dependencies: jansson_dep,
  kwargs: module)
jobdir_dep = declare_dependency(link_with: jobdir,
  dependencies: [proto_dep])
