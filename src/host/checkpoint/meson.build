checkpoint = static_library('checkpoint', 'checkpointer.c', 'mappings.c',
  kwargs: module, dependencies: base_dep)
checkpoint_dep = declare_dependency(link_with: checkpoint, dependencies: base_dep)
