transport_needs = [rpc_dep, config_dep, curl_dep, nghttp2_dep, protobuf_c_dep]
# Generated code is compiled without our warnings.
pod_resources_messages = custom_target('pod resources messages',
  input: 'pod_resources.proto', output: ['pod_resources.pb-c.c', 'pod_resources.pb-c.h'],
  command: [protoc_c, '--proto_path=@CURRENT_SOURCE_DIR@', '--c_out=@OUTDIR@', '@INPUT@'])
pod_resources_lib = static_library('pod_resources_messages', pod_resources_messages, c_args: '-w',
  dependencies: protobuf_c_dep)
transport = static_library('transport',
  pod_resources_messages[1],
  'apiserver_config.c',
  'json_path.c',
  'base64.c',
  'dir_watch.c',
  'divvyd_client.c',
  'grpc.c',
  'grpc_socket.c',
  'inventory_watch.c',
  'kubelet_checkpoint.c',
  'list_stream_parser.c',
  'loop.c',
  'node_object.c',
  'nvidia_plugin_detect.c',
  'pod_resources.c',
  include_directories: kubernetes_inc, dependencies: transport_needs)
transport_dep = declare_dependency(link_with: [transport, pod_resources_lib],
  include_directories: kubernetes_inc, dependencies: transport_needs)

# The direct API server client, which loads libcurl and its dependencies. The device plugin stays
# small by using a short-lived helper program instead (apiserver_helper.h).
apiserver = static_library('apiserver', 'apiserver.c', 'apiserver_watch.c', dependencies: transport_dep)
apiserver_dep = declare_dependency(link_with: apiserver, dependencies: transport_dep)
