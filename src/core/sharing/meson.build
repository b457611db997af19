sharing = static_library('sharing',
  'gpu_time_arbitration.c',
  'timeslice_length.c',
  'borrowing.c',
  'usage_attribution.c',
  'memory_enforcement.c',
  'mps_crash_limit.c',
  'oom_message.c',
  'outside_use.c',
  'pytorch_peaks.c',
  dependencies: jansson_dep,
  kwargs: module)
sharing_dep = declare_dependency(link_with: sharing,
  dependencies: [gpu_dep])
