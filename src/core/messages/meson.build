messages = static_library('messages',
  'ending.c',
  'health.c',
  'layout.c',
  'line.c',
  'moment.c',
  'reason.c',
  'refusal.c',
  'share.c',
  dependencies: jansson_dep,
  kwargs: module)
messages_dep = declare_dependency(link_with: messages,
  dependencies: [health_dep, job_dep])
