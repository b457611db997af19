replay = static_library('replay',
  '../core/replay/figures.c', '../core/replay/heap.c', '../core/replay/replay.c', '../core/replay/trace.c', '../core/replay/trace_history.c', '../core/replay/trace_table.c', '../core/replay/trace_tres.c',
  include_directories: src_inc,
  dependencies: [sched_dep])
replay_dep = declare_dependency(link_with: replay, dependencies: [sched_dep])
