# What the programs know of boards is made by their own reader, linked with a table that is empty.
config_args = [
  '-DDIVVY_BUILD_DIR="@0@"'.format(meson.project_build_root()),
  '-DDIVVY_SOURCE_BOARDS="@0@"'.format(meson.project_source_root() / 'boards'),
  '-DDIVVY_INSTALLED_BOARDS="@0@"'.format(get_option('prefix') / get_option('datadir') / 'divvy' / 'boards'),
]
board_table = executable('board-table',
  'board_table.c', 'board.c', 'board_known.c', 'field.c', '../base/parse/nearest.c', 'yaml.c',
  include_directories: src_inc,
  implicit_include_directories: false,
  dependencies: [model_dep, yaml_dep],
  c_args: config_args)
board_table_c = custom_target('board-table-c',
  input: board_files, output: 'board_files.c', command: [board_table, '@INPUT@'], capture: true)
config = static_library('config',
  board_table_c,
  'board.c', 'board_known.c', 'config_map.c', 'divvyd.c', 'doubts.c', 'field.c', 'layout.c', 'mig_hooks.c', 'mig_parted.c', 'mig_state.c', '../base/parse/nearest.c', 'script.c', 'shell_syntax.c', 'shares.c', 'strangers.c',
  '../base/parse/moment.c',
  'yaml.c',
  include_directories: src_inc,
  implicit_include_directories: false, # <yaml.h> is libyaml's
  dependencies: [model_dep, yaml_dep],
  c_args: config_args)
config_dep = declare_dependency(link_with: config, dependencies: [model_dep, yaml_dep],
  include_directories: src_inc)
