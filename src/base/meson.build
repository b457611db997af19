# Needs libc only: the simulated driver's libraries link it.
base = static_library('base',
  'clock.c',
  'crashes/crash_log.c',
  'disk_space.c',
  'environment.c',
  'err.c',
  'fds.c',
  'file.c',
  'file_acl.c',
  'heap.c',
  'location/build_tree.c',
  'log.c',
  'map.c',
  'net/http_codec.c',
  'net/unix_socket.c',
  'proc.c',
  'secure_path.c',
  'strv.c',
  'subprocess.c',
  'symlink.c',
  'text.c',
  get_option('killpoints') ? ['killpoint.c', '../../tests/lib/test_traps.c'] : [],
  kwargs: module)
base_dep = declare_dependency(link_with: base, include_directories: src_inc)

subdir('parse')
