sharing = static_library('sharing',
  'attribution.c',
  'enforce.c',
  dependencies: jansson_dep,
  kwargs: module)
sharing_dep = declare_dependency(link_with: sharing,
  dependencies: [gpu_dep])
