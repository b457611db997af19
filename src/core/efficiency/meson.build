efficiency = static_library('efficiency',
  'auto_size.c',
  'efficiency.c',
  'figures.c',
  'job_summary.c',
  'request_advice.c',
  'right_size.c',
  'tenancy.c',
  dependencies: jansson_dep,
  kwargs: module)
efficiency_dep = declare_dependency(link_with: efficiency,
  dependencies: [proto_dep])
