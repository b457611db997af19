metrics = static_library('metrics', 'cards.c', 'dcgm.c', 'dcgm_counters.c', 'divvy.c', 'text.c', 'times.c',
  include_directories: src_inc,
  dependencies: [health_dep, model_dep])
metrics_dep = declare_dependency(link_with: metrics, dependencies: [health_dep, model_dep])
