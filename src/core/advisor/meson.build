advisor = static_library('advisor',
  'advisor.c',
  'arrangement.c',
  'candidate.c',
  'choice.c',
  'gpu_count.c',
  'job_profile.c',
  'prediction.c',
  'sizing.c',
  'workload.c',
  dependencies: jansson_dep,
  kwargs: module)
advisor_dep = declare_dependency(link_with: advisor,
  dependencies: [efficiency_dep, replay_dep])
