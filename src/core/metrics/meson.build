metrics = static_library('metrics',
  'cards.c',
  'dcgm.c',
  'dcgm_counters.c',
  'divvy.c',
  'text.c',
  'times.c',
  dependencies: jansson_dep,
  kwargs: module)
metrics_dep = declare_dependency(link_with: metrics,
  dependencies: [health_dep, proto_dep])
