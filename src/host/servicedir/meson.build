servicedir = static_library('servicedir',
  'endpoint_files.c',
  'endpoint_routes.c',
  'model_lists.c',
  'replica_args.c',
  'replica_secrets.c',
  'replica_status.c',
  'servicedir.c',
  dependencies: jansson_dep,
  kwargs: module)
servicedir_dep = declare_dependency(link_with: servicedir, dependencies: [parse_dep])
