sched = static_library('sched',
  'account.c', 'ask.c', 'balance.c', 'beside.c', 'booking.c', 'class.c', 'counted.c', 'cycle.c', 'entry.c', 'fairtree.c', 'fewest.c', 'foresee.c', 'kept.c', 'lend.c', 'line.c', 'meter.c',
  'long_jobs.c', 'node.c', 'outlook.c', 'preempt.c', 'reserve.c', 'sched.c', 'shape.c', 'victims.c', 'why.c', 'why_node.c',
  include_directories: src_inc,
  dependencies: [plan_dep])
sched_dep = declare_dependency(link_with: sched,
  dependencies: [plan_dep, meson.get_compiler('c').find_library('m')])
