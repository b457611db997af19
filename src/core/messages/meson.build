messages = static_library('messages',
  'health.c',
  'mig_obstacle.c',
  'phrase.c',
  'reason.c',
  'released_texts.c',
  'share_usage.c',
  'standard_texts.c',
  'template.c',
  'timestamp.c',
  dependencies: jansson_dep,
  kwargs: module)
messages_dep = declare_dependency(link_with: messages,
  dependencies: [health_dep, job_dep])
