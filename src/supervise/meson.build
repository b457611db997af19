supervise = static_library('supervise',
  'attach.c', 'attempt.c', 'card_limits.c', 'child.c', 'container/container.c', 'descend.c', 'container/docker.c', 'ending.c', 'hook.c', 'keeper.c', 'launcher.c', 'leftover.c', 'loop.c', 'note.c', 'payload.c', 'script.c', 'tree.c', 'verdict.c', 'visit.c', 'warn.c',
  'pam/session.c', 'steps.c',
  include_directories: src_inc,
  dependencies: [jansson_dep])
supervise_dep = declare_dependency(link_with: supervise, dependencies: [jobdir_dep, cgroup_dep])
