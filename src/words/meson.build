words = static_library('words', '../core/messages/ending.c', '../core/messages/health.c', '../core/messages/layout.c', '../core/messages/line.c', '../core/messages/moment.c', '../core/messages/reason.c', '../core/messages/refusal.c', '../core/messages/share.c',
  include_directories: src_inc,
  dependencies: [health_dep])
words_dep = declare_dependency(link_with: words, dependencies: [health_dep])
