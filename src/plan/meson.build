plan = static_library('plan',
  'bulk.c', 'carry.c', 'connect.c', 'earliest.c', 'kinds.c', 'layout.c', 'mixed.c', 'moments.c', 'occupancy.c', 'outlook.c', 'place.c', 'plan.c', 'refuse.c', 'search.c', 'solve.c',
  'stock.c', 'wanted.c',
  include_directories: src_inc,
  dependencies: [model_dep])
plan_dep = declare_dependency(link_with: plan, dependencies: [model_dep])
