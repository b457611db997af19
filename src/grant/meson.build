grant = static_library('grant', '../host/grant/cdi_facts.c', '../host/grant/cdi_spec.c', '../host/grant/graphics.c', '../host/grant/ldcache.c', '../host/grant/nodes.c', '../host/grant/numbers.c', '../host/grant/words.c',
  c_args: libexec_arg,
  include_directories: src_inc,
  dependencies: [model_dep])
grant_dep = declare_dependency(link_with: grant, dependencies: [model_dep])
