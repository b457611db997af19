grant = static_library('grant', 'cdi_facts.c', 'cdi_spec.c', 'graphics.c', 'ldcache.c', 'nodes.c', 'numbers.c', 'words.c',
  c_args: libexec_arg,
  include_directories: src_inc,
  dependencies: [model_dep])
grant_dep = declare_dependency(link_with: grant, dependencies: [model_dep])
