rpc = static_library('rpc',
  'attach.c',
  'client.c',
  'connect.c',
  'http.c',
  'reason_format.c',
  'srun_step.c',
  'supervisor_packet.c',
  dependencies: jansson_dep,
  kwargs: module)
rpc_dep = declare_dependency(link_with: rpc,
  dependencies: [messages_dep, proto_dep])
