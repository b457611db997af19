metrics = static_library('metrics', '../core/metrics/cards.c', '../core/metrics/dcgm.c', '../core/metrics/dcgm_counters.c', '../core/metrics/divvy.c', '../core/metrics/text.c', '../core/metrics/times.c',
  include_directories: src_inc,
  dependencies: [health_dep, model_dep])
metrics_dep = declare_dependency(link_with: metrics, dependencies: [health_dep, model_dep])
