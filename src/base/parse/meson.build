parse = static_library('parse',
  'json_fields.c',
  'shell_quote.c',
  'time_parse.c',
  'suggest.c',
  'text_file.c',
  'string_table.c',
  dependencies: jansson_dep,
  kwargs: module)
parse_dep = declare_dependency(link_with: parse,
  dependencies: [base_dep, jansson_dep])
