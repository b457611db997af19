# libdivvy.so.1: needs libc only and exports only what divvy.h declares, so that it can be loaded
# into other programs.
libdivvy_parts = static_library('divvy_parts', 'http_request.c', 'json_value.c', '../base/net/http_codec.c',
  include_directories: src_inc, gnu_symbol_visibility: 'hidden', pic: true)
libdivvy_dep = declare_dependency(link_with: libdivvy_parts, include_directories: src_inc)
libdivvy = shared_library('divvy', link_whole: libdivvy_parts,
  version: '1.0.0', soversion: '1', link_args: '-Wl,-z,defs', install: true)
install_headers('divvy.h')
import('pkgconfig').generate(libdivvy, name: 'libdivvy', filebase: 'libdivvy',
  description: 'Client library for divvyd, which shares the GPUs of a server')
