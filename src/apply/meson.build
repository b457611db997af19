apply = static_library('apply',
  '../host/apply/apply.c', '../host/apply/apply_json.c', '../host/apply/journal.c', '../host/apply/lock.c', '../host/apply/reboot.c', '../host/apply/recover.c',
  include_directories: src_inc,
  dependencies: [plan_dep, driver_dep])
apply_dep = declare_dependency(link_with: apply, dependencies: [plan_dep, driver_dep])
