tcp = static_library('tcp', 'connection_set.c', 'tcp_listener.c', 'tcp_peer.c', kwargs: module)
tcp_dep = declare_dependency(link_with: tcp, dependencies: [base_dep, threads_dep])
