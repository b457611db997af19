client_service = static_library('client_service',
  'command_mistakes.c',
  'definition.c',
  'definition_to_spec.c',
  'exposed_keys.c',
  'preset.c',
  'preset_file.c',
  'proxy_config.c',
  'service_file.c',
  'service_file_export.c',
  'status_text.c',
  'variables.c',
  dependencies: jansson_dep,
  c_args: [
    '-DDIVVY_INSTALLED_PRESETS="@0@"'.format(get_option('prefix') / get_option('datadir') / 'divvy' / 'presets'),
  ],
  kwargs: module)
client_service_dep = declare_dependency(link_with: client_service,
  dependencies: [submit_dep, service_dep])
