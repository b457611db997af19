referee = static_library('referee', '../core/sharing/attribution.c', '../core/sharing/referee.c',
  include_directories: src_inc, dependencies: model_dep)
referee_dep = declare_dependency(link_with: referee, include_directories: src_inc, dependencies: model_dep)
