# The directories mirror src/ and plugins/. A row is a directory, the modules that its tests link,
# and the NAME of each test_NAME.c. Tests print TAP, so each cmocka case is counted.
unit_tests = [
  ['base', base_dep, ['clock', 'crash_log', 'err', 'fds', 'file', 'hash', 'heap', 'http_codec',
    'map', 'proc', 'secure_path', 'subprocess', 'text', 'unix_socket']],
  ['base/parse', parse_dep, ['config_warning', 'json_fields', 'json_table', 'json_writer',
    'key_file', 'shell_quote', 'string_table',
    'suggest', 'text_file', 'time_parse']],
  ['core/advisor', [advisor_dep, config_dep], ['advisor']],
  ['core/gpu', config_dep, ['allocation', 'counted_gpus', 'gpu_address', 'gpu_model',
    'gpu_model_match', 'gpu_request', 'gres_list', 'allocation_holder', 'inventory', 'mig_step', 'share_terms']],
  ['core/efficiency', [efficiency_dep, config_dep], ['auto_size', 'efficiency']],
  ['core/bench', bench_dep, ['modes']],
  ['core/health', [health_dep, proto_dep], ['cuda_start', 'evaluate', 'xid']],
  ['core/job', proto_dep, ['api_views', 'charge', 'dependency', 'start_estimate_accuracy', 'job',
    'job_array', 'job_field_table', 'job_json', 'job_params',
    'account_limits', 'qos', 'share_time', 'stop', 'warn_signal']],
  ['core/job/output', proto_dep, ['job_notes']],
  ['core/job/start', proto_dep, ['start_retry']],
  ['core/messages', messages_dep, ['health', 'reason', 'template', 'texts']],
  ['core/booking', [booking_dep, proto_dep], ['booking_json']],
  ['core/history', history_dep, ['load_report']],
  ['core/metrics', metrics_dep, ['daemon_metrics', 'dcgm', 'prometheus']],
  ['core/plan', [config_dep, messages_dep], ['availability', 'earliest_start', 'same_gpu_type',
    'layout', 'multi_request', 'mig_occupancy', 'place', 'mig_plan', 'topology']],
  ['core/proto', proto_dep, ['gpu_json', 'gpu_model_json', 'health_request', 'job_change',
    'layout_request', 'maintenance_request']],
  ['core/replay', replay_dep, ['replay', 'trace', 'trace_notes']],
  ['core/sched', [sched_dep, messages_dep], ['bookings', 'compute_shares', 'fairtree', 'fixed_mig', 'initial_policy',
    'long_jobs', 'node_resources', 'preempt', 'resize', 'sched', 'sched_cost', 'sched_sharing', 'services',
    'soft_limit', 'start_estimate', 'victim_search']],
  ['core/sched/node', [sched_dep, messages_dep], ['dominant_share', 'ram_growth']],
  ['core/sched/order', [sched_dep, messages_dep], ['next_job']],
  ['core/sched/spare', [sched_dep, messages_dep], ['last_gpu']],
  ['core/sched/extension', [sched_dep, messages_dep], ['default_time', 'time_extension']],
  ['core/service', service_dep, ['controller', 'yield']],
  ['core/service', service_dep, ['service_view']],
  ['core/vgpu', [vgpu_plan_dep, proto_dep], ['vgpu_plan']],
  ['core/sharing', sharing_dep, ['borrowing', 'mps_crash_limit', 'timeslice_length',
    'outside_use', 'pytorch_peaks', 'usage_attribution', 'memory_enforcement']],
  ['config', config_dep, ['config_lint', 'divvyd_config', 'gpu_model_file', 'layout_file',
    'mig_parted', 'mig_parted_export', 'mig_parted_hooks', 'sched_policy', 'script_directives',
    'yaml']],
  ['host/apply', apply_dep, ['apply', 'gpu_lock']],
  ['host/cgroup', cgroup_dep, ['cgroup', 'detect_mounts', 'device_filter',
    'device_program_cache', 'soft_memory']],
  ['host/driver', driver_dep, ['create_device_nodes', 'driver', 'event_dedup', 'gpm_activity',
    'gpu_openers', 'infer_mig', 'kernel_log_parse']],
  ['host/filter', host_filter_dep, ['policy']],
  ['host/grant', grant_dep, ['cdi', 'grant']],
  ['host/mps', mps_dep, ['control', 'monitor_protocol', 'replies']],
  ['host/jobdir', jobdir_dep, ['fsync_policy', 'jobdir']],
  ['host/servicedir', servicedir_dep, ['servicedir']],
  ['host/shimdir', shimdir_dep, ['shimdir']],
  ['slurm/client', slurm_client_dep, ['gpu_gres', 'job_rows', 'submit_command']],
  ['slurm/conf', slurm_conf_dep, ['check', 'allocatable_gres_counts', 'gpu_config_compare', 'node_summary', 'node_weight',
    'parser', 'room_gres']],
  ['slurm/format', slurm_format_dep, ['job_values', 'json', 'output_format']],
  ['slurm/options', submit_dep, ['gres', 'sbatch_translate']],
  ['doctor', doctor_dep, ['anonymize', 'command_lint', 'doctor', 'log_error']],
  ['doctor/kubernetes', doctor_kubernetes_dep, ['check']],
  ['libdivvy', libdivvy_dep, ['divvy', 'json_value']],
  ['client/command', submit_dep, ['job_filter', 'option_rows', 'user_account_typos']],
  ['client/render', submit_dep, ['doctor_view', 'fairshare_view', 'gpus_view', 'job_status_message',
    'job_name', 'profiles_view', 'queue_summary', 'queue_view', 'table']],
  ['cmd/top', top_layout_dep, ['frame']],
  ['client/rpc', rpc_dep, ['http_response', 'reason_format']],
  ['client/submit', submit_dep, ['command_check', 'distributed_launcher', 'job_options',
    'job_spec', 'visible_devices']],
  ['sim', sim_machine_dep, ['machine', 'cgroup_memory_limits', 'mig_placement', 'gpu_process_registry', 'machine_state', 'time_slicing']],
  ['sim/lib/cuda', [cuda_visible_dep, sim_machine_dep, dl_dep, threads_dep], ['context', 'copy', 'graph',
    'memory', 'module', 'proc_address', 'stream', 'visible_devices']],
  ['sim/lib/nvml', [sim_machine_dep, dl_dep], ['library']],
  ['daemon/api', api_dep, ['api', 'time_and_memory_limits', 'csrf']],
  ['daemon/attempts', daemon_dep, ['attempts', 'gpu_faults', 'idle_accounting']],
  ['daemon/commit', daemon_dep, ['commit']],
  ['daemon/events', daemon_dep, ['events']],
  ['daemon/gpus', daemon_dep, ['gpus']],
  ['daemon/handlers', daemon_dep, ['handlers']],
  ['daemon/housekeeping', daemon_dep, ['clock_sanity']],
  ['daemon/jobs', daemon_dep, ['jobs']],
  ['daemon/layouts', daemon_dep, ['layouts']],
  ['daemon/leases', daemon_dep, ['leases']],
  ['daemon/maintenance', daemon_dep, ['state_machine']],
  ['daemon/notify', daemon_dep, ['notify']],
  ['daemon/queue', daemon_dep, ['queue']],
  ['daemon/reconfig', daemon_dep, ['blockers', 'mode_services', 'reconfig']],
  ['daemon/sharing', daemon_dep, ['sharing']],
  ['daemon/store', store_dep, ['backup', 'crash', 'job_dependencies', 'ended_jobs', 'job_environment',
    'gpu_faults', 'gpu_records', 'jobs', 'migrate', 'preemptions', 'estimate_accuracy', 'store',
    'usage_ledger']],
  ['daemon/unmanaged', daemon_dep, ['unmanaged']],
  ['daemon/users', daemon_dep, ['nss_cache', 'nss_lookup', 'nss_workers']],
  ['supervise', [supervise_dep, rpc_dep], ['attach_server', 'batch_script_source', 'exit_status', 'step_allocations',
    'launcher', 'shim_injection', 'shm_cleanup',
    'task_spawn']],
  ['supervise/container', supervise_dep, ['podman_apptainer', 'docker', 'replica']],
  ['supervise/pam', supervise_dep, ['session']],
  ['supervise/signals', supervise_dep, ['signal_delivery', 'termination', 'wrapper_shell_signals']],
  ['supervise/terminal', supervise_dep, ['scrollback']],
  ['cmd/divvy/admin', subcommands_dep, ['setup']],
  ['cmd/divvy/ide', subcommands_dep, ['ssh_session']],
  ['cmd/divvy/layout', subcommands_dep, ['layout_plan_view']],
  ['cmd/divvy/verify', subcommands_dep, ['verify_checks', 'verify_shim', 'verify_targets']],
  ['cmd/slurm/srun', srun_dep, ['env', 'filename_pattern', 'gpu_binding', 'options',
    'output_label']],
  ['cmd/endpoint', endpoint_dep, ['affinity', 'conversation', 'silence']],
  ['cmd/endpoint/router', endpoint_dep, ['model_field']],
  ['cmd/web', web_dep, ['access']],
  ['cuda', shim_parts_dep, ['ledger']],
  ['cuda/memory', shim_parts_dep, ['handle_table']],
]
if kubernetes_found
  unit_tests += [
    ['kubernetes/device-plugin', device_plugin_dep, ['endpoint', 'mps_replicas', 'node_affinity',
      'on_demand_slices', 'plugin', 'settings', 'pod_mig_plan']],
    ['kubernetes/device-plugin/labels', device_plugin_dep, ['feature_labels', 'mig_config_label']],
    ['kubernetes/dra', dra_dep, ['claim_codec', 'advertised_devices', 'publish']],
  ]
endif
if exporter_found
  unit_tests += [
    ['cmd/exporter', exporter_dep, ['basic_auth']],
  ]
endif

# Functions that a test intercepts, to count their calls or to make them fail.
wrapped = {
  'core/sched/sched_cost': ['place_request', 'priority_next', 'reserved_capacity_compute', 'allocation_conflicts'],
  'daemon/handlers/handlers': ['map_next'],
  'host/driver/gpu_openers': ['closedir'],
  'host/jobdir/jobdir': ['faccessat'],
  'libdivvy/divvy': ['malloc', 'calloc', 'asprintf', '__asprintf_chk'],
}

skips = files('skips')
foreach row : unit_tests
  foreach name : row[2]
    path = row[0] / name
    link_args = []
    foreach function : wrapped.get(path, [])
      link_args += '-Wl,--wrap=' + function
    endforeach
    test(path, hermetic,
      args: [skips, executable('test_' + path.underscorify(), row[0] / 'test_' + name + '.c',
        dependencies: [row[1], test_dep], link_args: link_args,
        c_args: '-U_FORTIFY_SOURCE', # glibc warns of it without optimization
        override_options: 'optimization=0')], # halves their build time
      suite: 'unit', protocol: 'tap', timeout: 120, depends: [nvidia_ml, libcuda, divvy_sim],
      env: ['CMOCKA_MESSAGE_OUTPUT=TAP', 'DIVVY_SOURCE=' + meson.project_source_root(),
        'DIVVY_TEST_BIN=' + meson.project_build_root() / 'src']
        + (path == 'sim/lib/nvml/library' ? ['DIVVY_TEST_NVML=' + nvidia_ml.full_path()] : []))
  endforeach
endforeach
