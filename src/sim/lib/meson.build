# libnvidia-ml.so.1: libc only, and nothing visible but nvml*.
nvidia_ml = shared_library('nvidia-ml',
  'entry_points.c', 'nvml/device_permissions.c', 'nvml/compute_instance.c', 'nvml/core.c', 'nvml/memory_errors.c',
  'nvml/events.c', 'nvml/exports_by_branch.c', 'nvml/fabric.c',
  'nvml/export_table.c', 'nvml/fields.c', 'nvml/gpm.c', 'nvml/gpu_instance.c',
  'nvml/telemetry.c', 'nvml/identity.c', 'nvml/memory_limits.c', 'nvml/memory.c', 'nvml/mig_device.c', 'nvml/mig_handle_refusals.c', 'nvml/mode.c',
  'nvml/processes.c', 'nvml/unsupported.c', 'nvml/sensor.c', 'nvml/session_cache.c', 'nvml/init_and_lookup.c',
  'nvml/vgpu_gpu.c', 'nvml/vgpu_instance.c', 'nvml/vgpu_type.c', 'nvml/vgpu_view.c',
  dependencies: [nvml_dep, sim_machine_dep, dl_dep],
  version: '1', soversion: '1',
  gnu_symbol_visibility: 'hidden',
  link_args: ['-Wl,--exclude-libs,ALL', '-Wl,-z,defs', '-Wl,-z,separate-code',
    '-Wl,--hash-style=gnu'],
  install: true, install_dir: get_option('libdir') / 'divvy' / 'sim')

# libcuda.so.1: only CUDA's names leave it, whatever is linked in.
cuda_visible = static_library('cuda_visible', 'cuda/visible_devices.c',
  include_directories: src_inc, gnu_symbol_visibility: 'hidden', pic: true)
cuda_visible_dep = declare_dependency(link_with: cuda_visible, include_directories: src_inc)
libcuda = shared_library('cuda',
  'entry_points.c', 'cuda/context.c', 'cuda/device.c', 'cuda/device_use.c', 'cuda/error.c',
  'cuda/event.c', 'cuda/function_table.c', 'cuda/green_context.c', 'cuda/launch.c', 'cuda/exports_and_handles.c',
  'cuda/module.c', 'cuda/mps_client.c', 'cuda/proc_address.c', 'cuda/stream.c', 'cuda/work_queue.c',
  'cuda/function_attributes.c',
  'cuda/checkpoint/channel.c', 'cuda/checkpoint/image.c', 'cuda/checkpoint/target.c',
  'cuda/memory/contents.c', 'cuda/memory/copy.c', 'cuda/memory/pinned.c', 'cuda/memory/region.c',
  'cuda/graph/capture.c', 'cuda/graph/graph.c', 'cuda/graph/graph_exec.c',
  'cuda/memory/array.c', 'cuda/memory/interprocess.c', 'cuda/memory/memory.c', 'cuda/memory/pool.c',
  'cuda/memory/pool_backing.c', 'cuda/memory/virtual_memory.c',
  version: '1', soversion: '1',
  dependencies: [cuda_visible_dep, sim_machine_dep, dl_dep, dependency('threads')],
  gnu_symbol_visibility: 'hidden',
  link_args: ['-Wl,--exclude-libs,ALL', '-Wl,-z,defs', '-Wl,-z,separate-code',
    '-Wl,--hash-style=gnu',
    '-Wl,-Bsymbolic-functions', '-Wl,-z,nodelete'],
  install: true, install_dir: get_option('libdir') / 'divvy' / 'sim')
