base_sources = ['clock.c', 'disk.c', 'err.c', 'fds.c', 'file.c', 'log.c', 'map.c', 'pile.c', 'run.c', 'secure.c', 'strv.c', 'text.c',
  'parse/typed.c', 'parse/word.c']
if get_option('killpoints')
  base_sources += 'killpoint.c'
endif
base = static_library('base', base_sources,
  include_directories: src_inc)
base_dep = declare_dependency(link_with: base, include_directories: src_inc)
