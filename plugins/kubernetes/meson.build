# divvy-device-plugin. The kubelet's messages are made from kubelet.proto at build time; what comes
# out is held to protobuf-c's own warnings, not to ours.
kubelet_messages = custom_target('kubelet messages',
  input: 'kubelet.proto', output: ['kubelet.pb-c.c', 'kubelet.pb-c.h'],
  command: [protoc_c, '--proto_path=@CURRENT_SOURCE_DIR@', '--c_out=@OUTDIR@', '@INPUT@'])
kubelet_lib = static_library('kubelet_messages', kubelet_messages, c_args: '-w',
  dependencies: protobuf_c_dep)
kubernetes_inc = include_directories('..', '.')
kubernetes_needs = [client_dep, config_dep, plan_dep, libdivvy_dep, jansson_dep, curl_dep, nghttp2_dep, protobuf_c_dep]
kubernetes = static_library('kubernetes',
  'list_split.c', 'requests.c', 'unlisted.c',
  'apiserver_json.c', 'apiserver_place.c',
  'ask.c', 'cards.c', 'demand.c', 'describe.c', 'devices.c', 'endpoint.c', 'feature_labels.c', 'fits.c', 'folders.c', 'grpc.c', 'grpc_socket.c', 'items.c', 'label.c', 'look.c', 'loop.c', 'messages.c',
  'node.c', 'numbers.c', 'others.c', 'plugin.c', 'pods.c', 'rounds.c', 'settings.c', 'settings_file.c', 'tell.c', 'waiting.c',
  kubelet_messages[1],
  'device_nodes.c', 'replicas.c', 'shares.c',
  include_directories: [src_inc, kubernetes_inc],
  dependencies: kubernetes_needs)
kubernetes_dep = declare_dependency(link_with: [kubernetes, kubelet_lib], sources: kubelet_messages[1],
  include_directories: kubernetes_inc,
  dependencies: kubernetes_needs)
# Who asks the API server himself has libcurl and all that it brings along. The plugin, which is there
# all the time, has a program ask that ends when nobody needs it (apiserver_far.h).
apiserver = static_library('apiserver', 'apiserver.c', 'apiserver_follow.c',
  include_directories: [src_inc, kubernetes_inc], dependencies: kubernetes_needs)
apiserver_dep = declare_dependency(link_with: apiserver, dependencies: kubernetes_dep)
executable('divvy-device-plugin', 'main.c', 'apiserver_far.c', dependencies: kubernetes_dep,
  install: true, install_dir: get_option('sbindir'), c_args: libexec_arg)
executable('divvy-kubernetes-asks', 'apiserver_asks.c', dependencies: apiserver_dep,
  install: true, install_dir: get_option('libexecdir') / 'divvy')
subdir('dra')
