dra_messages = custom_target('dra messages',
  input: 'dra.proto', output: ['dra.pb-c.c', 'dra.pb-c.h'],
  command: [protoc_c, '--proto_path=@CURRENT_SOURCE_DIR@', '--c_out=@OUTDIR@', '@INPUT@'])
dra_messages_lib = static_library('dra_messages', dra_messages, c_args: '-w',
  dependencies: protobuf_c_dep)
dra = static_library('dra',
  dra_messages[1],
  'assigned_slices.c',
  'claim_codec.c',
  'driver.c',
  'lease_sweep.c',
  'advertised_devices.c',
  'prepare.c',
  'publish.c',
  'resource_slices.c',
  dependencies: [apiserver_dep, grant_dep])
dra_dep = declare_dependency(link_with: [dra, dra_messages_lib], sources: dra_messages[1],
  include_directories: include_directories('.'), dependencies: [apiserver_dep, grant_dep])
executable('divvy-dra-driver', 'main.c', dependencies: dra_dep, install: true,
  install_dir: get_option('sbindir'))
