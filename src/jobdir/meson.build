jobdir = static_library('jobdir',
  '../host/jobdir/jobdir.c', '../host/jobdir/mount.c', '../host/jobdir/record.c', '../host/jobdir/spare.c', '../host/jobdir/spec.c',
  include_directories: src_inc,
  dependencies: [model_dep])
jobdir_dep = declare_dependency(link_with: jobdir, dependencies: [model_dep])
