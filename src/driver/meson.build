driver = static_library('driver',
  '../host/driver/activity.c', '../host/driver/alive.c', '../host/driver/ipc/child.c', '../host/driver/driver.c', '../host/driver/event.c', '../host/driver/geometry.c', '../host/driver/openers.c', '../host/driver/library.c', '../host/driver/ipc/message.c', '../host/driver/meters.c',
  '../host/driver/node.c', '../host/driver/ipc/parent.c', '../host/driver/process_details.c', '../host/driver/recording/record.c', '../host/driver/recording/record_value.c', '../host/driver/recording/survey.c',
  '../host/driver/process.c', '../host/driver/reset.c', '../host/driver/signs.c', '../host/driver/slice.c', '../host/driver/snapshot.c', '../host/driver/step.c', '../host/driver/topology.c', '../host/driver/ipc/wire.c',
  '../host/driver/infer.c', '../host/driver/settings.c',
  '../host/driver/kernel_line.c', '../host/driver/kernel_log.c', '../host/driver/memory_limit.c', '../host/driver/reports.c',
  '../host/driver/unified.c',
  include_directories: src_inc,
  dependencies: [grant_dep, model_dep, nvml_dep, dl_dep])
driver_dep = declare_dependency(link_with: driver, dependencies: [grant_dep, model_dep, nvml_dep, dl_dep])
