metrics = static_library('metrics',
  'gpu_metrics.c',
  'dcgm.c',
  'dcgm_counters.c',
  'daemon_metrics.c',
  'prometheus.c',
  'duration_histogram.c',
  dependencies: jansson_dep,
  kwargs: module)
metrics_dep = declare_dependency(link_with: metrics,
  dependencies: [health_dep, proto_dep])
