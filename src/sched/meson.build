sched = static_library('sched',
  '../core/sched/account.c', '../core/sched/ask.c', '../core/sched/balance.c', '../core/sched/beside.c', '../core/sched/booking.c', '../core/sched/class.c', '../core/sched/counted.c', '../core/sched/cycle.c', '../core/sched/entry.c', '../core/sched/fairtree.c', '../core/sched/fewest.c', '../core/sched/foresee.c', '../core/sched/kept.c', '../core/sched/lend.c', '../core/sched/line.c', '../core/sched/meter.c',
  '../core/sched/long_jobs.c', '../core/sched/node.c', '../core/sched/outlook.c', '../core/sched/preempt.c', '../core/sched/reserve.c', '../core/sched/sched.c', '../core/sched/shape.c', '../core/sched/victims.c', '../core/sched/why.c', '../core/sched/why_node.c',
  include_directories: src_inc,
  dependencies: [plan_dep])
sched_dep = declare_dependency(link_with: sched,
  dependencies: [plan_dep, meson.get_compiler('c').find_library('m')])
