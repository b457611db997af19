exporter = static_library('exporter',
  '../cmd/exporter/guard.c', '../cmd/exporter/scrape.c', '../cmd/exporter/server.c', '../cmd/exporter/web.c',
  include_directories: src_inc,
  dependencies: [client_dep, config_dep, microhttpd_dep, gnutls_dep, crypt_dep, dependency('threads')])
exporter_dep = declare_dependency(link_with: exporter,
  dependencies: [client_dep, config_dep, microhttpd_dep, gnutls_dep, crypt_dep, dependency('threads')])
