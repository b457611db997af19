client = static_library('client',
  'rpc/attach.c', 'rpc/client.c', 'rpc/connect.c', 'rpc/http.c', 'rpc/packet.c', 'rpc/step.c', 'rpc/words.c',
  include_directories: src_inc,
  dependencies: [jansson_dep])
client_dep = declare_dependency(link_with: client, dependencies: [words_dep])
