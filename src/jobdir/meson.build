jobdir = static_library('jobdir',
  'jobdir.c', 'mount.c', 'record.c', 'spare.c', 'spec.c',
  include_directories: src_inc,
  dependencies: [model_dep])
jobdir_dep = declare_dependency(link_with: jobdir, dependencies: [model_dep])
