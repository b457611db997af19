parse = static_library('parse',
  'fields.c',
  'line.c',
  'moment.c',
  'nearest.c',
  'typed.c',
  'word.c',
  dependencies: jansson_dep,
  kwargs: module)
parse_dep = declare_dependency(link_with: parse,
  dependencies: [base_dep, jansson_dep])
