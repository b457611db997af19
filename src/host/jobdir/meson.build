jobdir = static_library('jobdir',
  'fsync_policy.c',
  'jobdir.c',
  'disk_full_reserve.c',
  'ram_file.c',
  'spec_json.c',
  'output_result.c',
  'pytorch_hook.c',
  'status_json.c',
  'stuck_file.c',
  dependencies: jansson_dep,
  kwargs: module)
jobdir_dep = declare_dependency(link_with: jobdir,
  dependencies: [program_output_dep, proto_dep])
