vgpu_plan = static_library('vgpu_plan',
  'vgpu_fit.c',
  'vgpu_goal.c',
  'vgpu_instances.c',
  'vgpu_plan.c',
  dependencies: jansson_dep,
  kwargs: module)
vgpu_plan_dep = declare_dependency(link_with: vgpu_plan,
  dependencies: [plan_dep])
