health = static_library('health', '../core/health/judge.c', '../core/health/signs.c', '../core/health/xid.c', include_directories: src_inc,
  dependencies: [model_dep])
health_dep = declare_dependency(link_with: health, dependencies: [model_dep])
