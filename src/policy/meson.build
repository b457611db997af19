policy = static_library('policy',
  '../config/policy.c',
  include_directories: src_inc,
  dependencies: [config_dep, sched_dep])
policy_dep = declare_dependency(link_with: policy, dependencies: [config_dep, sched_dep])
