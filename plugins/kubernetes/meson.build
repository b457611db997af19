# divvy-device-plugin. The kubelet's messages are made from kubelet.proto at build time; what comes
# out is held to protobuf-c's own warnings, not to ours.
kubelet_messages = custom_target('kubelet messages',
  input: 'device-plugin/kubelet.proto', output: ['kubelet.pb-c.c', 'kubelet.pb-c.h'],
  command: [protoc_c, '--proto_path=@CURRENT_SOURCE_DIR@', '--c_out=@OUTDIR@', '@INPUT@'])
kubelet_lib = static_library('kubelet_messages', kubelet_messages, c_args: '-w',
  dependencies: protobuf_c_dep)
kubernetes_inc = include_directories('..', '.')
kubernetes_needs = [client_dep, config_dep, plan_dep, libdivvy_dep, jansson_dep, curl_dep, nghttp2_dep, protobuf_c_dep]
kubernetes = static_library('kubernetes',
  'transport/list_split.c', 'device-plugin/requests.c', 'device-plugin/unlisted.c',
  'transport/apiserver_json.c', 'transport/apiserver_place.c',
  'transport/ask.c', 'device-plugin/cards.c', 'device-plugin/demand.c', 'device-plugin/labels/describe.c', 'device-plugin/devices.c', 'device-plugin/endpoint.c', 'device-plugin/labels/feature_labels.c', 'device-plugin/fits.c', 'transport/folders.c', 'transport/grpc.c', 'transport/grpc_socket.c', 'transport/items.c', 'device-plugin/labels/label.c', 'transport/look.c', 'transport/loop.c', 'device-plugin/messages.c',
  'transport/node.c', 'device-plugin/numbers.c', 'transport/others.c', 'device-plugin/plugin.c', 'device-plugin/pods.c', 'device-plugin/rounds.c', 'device-plugin/settings.c', 'device-plugin/settings_file.c', 'device-plugin/tell.c', 'device-plugin/waiting.c',
  kubelet_messages[1],
  'device-plugin/device_nodes.c', 'device-plugin/replicas.c', 'device-plugin/shares.c',
  include_directories: [src_inc, kubernetes_inc],
  dependencies: kubernetes_needs)
kubernetes_dep = declare_dependency(link_with: [kubernetes, kubelet_lib], sources: kubelet_messages[1],
  include_directories: kubernetes_inc,
  dependencies: kubernetes_needs)
# Who asks the API server himself has libcurl and all that it brings along. The plugin, which is there
# all the time, has a program ask that ends when nobody needs it (apiserver_far.h).
apiserver = static_library('apiserver', 'transport/apiserver.c', 'transport/apiserver_follow.c',
  include_directories: [src_inc, kubernetes_inc], dependencies: kubernetes_needs)
apiserver_dep = declare_dependency(link_with: apiserver, dependencies: kubernetes_dep)
executable('divvy-device-plugin', 'device-plugin/main.c', 'transport/apiserver_far.c', dependencies: kubernetes_dep,
  install: true, install_dir: get_option('sbindir'), c_args: libexec_arg)
executable('divvy-kubernetes-asks', 'transport/apiserver_asks.c', dependencies: apiserver_dep,
  install: true, install_dir: get_option('libexecdir') / 'divvy')
subdir('dra')
