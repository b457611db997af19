driver = static_library('driver',
  'activity.c', 'alive.c', 'child.c', 'driver.c', 'event.c', 'geometry.c', 'openers.c', 'library.c', 'message.c', 'meters.c',
  'node.c', 'parent.c', 'process_details.c', 'record.c', 'record_value.c', 'survey.c',
  'process.c', 'reset.c', 'signs.c', 'slice.c', 'snapshot.c', 'step.c', 'topology.c', 'wire.c',
  'infer.c', 'settings.c',
  'kernel_line.c', 'kernel_log.c', 'memory_limit.c', 'reports.c',
  'unified.c',
  include_directories: src_inc,
  dependencies: [grant_dep, model_dep, nvml_dep, dl_dep])
driver_dep = declare_dependency(link_with: driver, dependencies: [grant_dep, model_dep, nvml_dep, dl_dep])
