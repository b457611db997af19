plan = static_library('plan',
  '../core/plan/bulk.c', '../core/plan/carry.c', '../core/plan/connect.c', '../core/plan/earliest.c', '../core/plan/kinds.c', '../core/plan/layout.c', '../core/plan/mixed.c', '../core/plan/moments.c', '../core/plan/occupancy.c', '../core/plan/outlook.c', '../core/plan/place.c', '../core/plan/plan.c', '../core/plan/refuse.c', '../core/plan/search.c', '../core/plan/solve.c',
  '../core/plan/stock.c', '../core/plan/wanted.c',
  include_directories: src_inc,
  dependencies: [model_dep])
plan_dep = declare_dependency(link_with: plan, dependencies: [model_dep])
