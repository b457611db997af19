snapshot = static_library('snapshot',
  'create.c',
  'damage.c',
  'file_kind.c',
  'git_excludes.c',
  'linked_directories.c',
  'manifest.c',
  'moved_links.c',
  'project_files.c',
  'results.c',
  kwargs: module)
snapshot_dep = declare_dependency(link_with: snapshot, dependencies: base_dep)
