rpc = static_library('rpc',
  'api_call.c',
  'interactive_client.c',
  'client.c',
  'single_request.c',
  'http_response.c',
  'outage.c',
  'reason_format.c',
  'srun_step.c',
  'supervisor_packet.c',
  dependencies: jansson_dep,
  kwargs: module)
rpc_dep = declare_dependency(link_with: rpc,
  dependencies: [messages_dep, proto_dep])
