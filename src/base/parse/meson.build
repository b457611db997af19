parse = static_library('parse',
  'config_warning.c',
  'json_fields.c',
  'json_writer.c',
  'shell_quote.c',
  'string_table.c',
  'suggest.c',
  'text_file.c',
  'time_parse.c',
  'weekly_time.c',
  dependencies: jansson_dep,
  kwargs: module)
parse_dep = declare_dependency(link_with: parse,
  dependencies: [base_dep, jansson_dep])
