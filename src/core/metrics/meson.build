metrics = static_library('metrics',
  'daemon_metrics.c',
  'dcgm.c',
  'dcgm_counters.c',
  'duration_histogram.c',
  'gpu_metrics.c',
  'prometheus.c',
  'service_metrics.c',
  'usage_metrics.c',
  'vgpu_metrics.c',
  dependencies: jansson_dep,
  kwargs: module)
metrics_dep = declare_dependency(link_with: metrics,
  dependencies: [health_dep, proto_dep, service_dep])
