# The directories mirror src/ and plugins/. A row is a directory, the modules that its tests link,
# and the NAME of each test_NAME.c. Tests print TAP, so each cmocka case is counted.
unit_tests = [
  ['base', base_dep, ['clock', 'err', 'fds', 'file', 'map', 'pile', 'run', 'secure', 'text']],
  ['base/parse', parse_dep, ['fields', 'line', 'moment', 'nearest', 'typed', 'word']],
  ['core/gpu', config_dep, ['address', 'board', 'board_word', 'bulk', 'holder', 'inventory', 'part',
    'request', 'step']],
  ['core/health', [health_dep, proto_dep], ['judge', 'xid']],
  ['core/job', proto_dep, ['array', 'charge', 'depend', 'job', 'job_fields', 'job_json', 'limits',
    'promise', 'qos', 'remarks', 'view', 'warning']],
  ['core/messages', messages_dep, ['health_words', 'reason']],
  ['core/metrics', metrics_dep, ['dcgm', 'metrics_divvy', 'metrics_text']],
  ['core/plan', [config_dep, messages_dep], ['connect', 'earliest', 'kinds', 'layout', 'mixed',
    'occupancy', 'outlook', 'place', 'plan']],
  ['core/proto', proto_dep, ['board_json', 'card_json', 'health_order', 'layout_order',
    'maintenance_order']],
  ['core/replay', replay_dep, ['replay', 'trace']],
  ['core/sched', [sched_dep, messages_dep], ['fairtree', 'foresee', 'lend', 'long_jobs',
    'node_room', 'preempt', 'sched', 'sched_cost', 'sched_share', 'victims']],
  ['core/sharing', sharing_dep, ['attribution', 'referee']],
  ['config', config_dep, ['board_file', 'divvyd', 'doubts', 'layout_file', 'mig_hooks',
    'mig_parted', 'mig_state', 'policy', 'script', 'yaml']],
  ['host/apply', apply_dep, ['apply', 'lock']],
  ['host/cgroup', cgroup_dep, ['cgroup', 'cgroup_host', 'gate']],
  ['host/driver', driver_dep, ['activity', 'driver', 'infer', 'kernel_line', 'node', 'openers',
    'reports']],
  ['host/grant', grant_dep, ['cdi', 'grant']],
  ['host/jobdir', jobdir_dep, ['jobdir', 'mount']],
  ['slurm/conf', slurm_conf_dep, ['slurm_check', 'slurm_counts', 'slurm_lines']],
  ['slurm/format', slurm_format_dep, ['slurm_form', 'slurm_json', 'slurm_words']],
  ['slurm/options', submit_dep, ['gres', 'sbatch']],
  ['doctor', doctor_dep, ['doctor', 'mask', 'paste']],
  ['doctor/kubernetes', doctor_kubernetes_dep, ['kubelet_check']],
  ['libdivvy', libdivvy_dep, ['divvy', 'value']],
  ['client/command', submit_dep, ['filter', 'names']],
  ['client/render', submit_dep, ['gpus_draw', 'job_name', 'job_words', 'profiles_draw',
    'queue_draw', 'queue_sums', 'shares_draw', 'table']],
  ['client/rpc', rpc_dep, ['client_words', 'http']],
  ['client/submit', submit_dep, ['gpu_launcher', 'options', 'program', 'spec']],
  ['sim', sim_machine_dep, ['machine', 'mig', 'process', 'sim_limits', 'sim_state', 'turns']],
  ['sim/lib/cuda', cuda_visible_dep, ['visible']],
  ['sim/lib/nvml', [sim_machine_dep, dl_dep], ['nvml_library']],
  ['daemon/answers', daemon_dep, ['answers']],
  ['daemon/api', api_dep, ['api', 'patience', 'web_page']],
  ['daemon/attempts', daemon_dep, ['attempts', 'faults', 'idle']],
  ['daemon/cards', daemon_dep, ['cards']],
  ['daemon/changes', daemon_dep, ['changes', 'mode_services', 'obstacles']],
  ['daemon/commit', daemon_dep, ['commit']],
  ['daemon/events', daemon_dep, ['events']],
  ['daemon/jobs', daemon_dep, ['jobs']],
  ['daemon/layouts', daemon_dep, ['layouts']],
  ['daemon/leases', daemon_dep, ['leases']],
  ['daemon/maintenance', daemon_dep, ['maintenance']],
  ['daemon/notify', daemon_dep, ['notify']],
  ['daemon/people', daemon_dep, ['askers', 'directory', 'lookup']],
  ['daemon/queue', daemon_dep, ['queue']],
  ['daemon/shares', daemon_dep, ['shares']],
  ['daemon/store', store_dep, ['backup', 'environment', 'ledger', 'past', 'preempted', 'promises',
    'store', 'store_cards', 'store_crash', 'store_faults', 'store_jobs', 'store_migrate',
    'store_waits']],
  ['daemon/strangers', daemon_dep, ['strangers']],
  ['daemon/upkeep', daemon_dep, ['date_check']],
  ['supervise', [supervise_dep, rpc_dep], ['attach', 'ending', 'keeper', 'launcher', 'leftover',
    'payload', 'script_place', 'steps', 'verdict', 'warn']],
  ['supervise/container', supervise_dep, ['container', 'docker']],
  ['supervise/pam', supervise_dep, ['session']],
  ['cmd/divvy/admin', subcommands_dep, ['setup']],
  ['cmd/divvy/layout', subcommands_dep, ['layout_words']],
  ['cmd/divvy/verify', subcommands_dep, ['verify_judge', 'verify_parts']],
  ['cmd/slurm/srun', srun_dep, ['srun_cards', 'srun_env', 'srun_label', 'srun_names',
    'srun_words']],
]
if kubernetes_found
  unit_tests += [
    ['kubernetes/device-plugin', device_plugin_dep, ['kubernetes', 'kubernetes_demand',
      'kubernetes_endpoint', 'kubernetes_fits', 'kubernetes_settings', 'kubernetes_waiting']],
    ['kubernetes/device-plugin/labels', device_plugin_dep, ['kubernetes_label',
      'kubernetes_labels']],
    ['kubernetes/dra', dra_dep, ['dra_claims', 'dra_offers', 'dra_publish']],
  ]
endif
if exporter_found
  unit_tests += [
    ['cmd/exporter', exporter_dep, ['guard']],
  ]
endif

# Functions that a test intercepts, to count their calls or to make them fail.
wrapped = {
  'core/sched/sched_cost': ['place_request', 'line_next'],
  'daemon/answers/answers': ['map_next'],
  'libdivvy/divvy': ['malloc', 'calloc', 'asprintf'],
}

skips = find_program('skips')
foreach row : unit_tests
  foreach name : row[2]
    path = row[0] / name
    link_args = []
    foreach function : wrapped.get(path, [])
      link_args += '-Wl,--wrap=' + function
    endforeach
    test(path, skips,
      args: executable('test_' + path.underscorify(), row[0] / 'test_' + name + '.c',
        dependencies: [row[1], test_dep], link_args: link_args),
      suite: 'unit', protocol: 'tap', timeout: 120, depends: [nvidia_ml, divvy_sim],
      env: ['CMOCKA_MESSAGE_OUTPUT=TAP', 'DIVVY_SOURCE=' + meson.project_source_root(),
        'DIVVY_TEST_BIN=' + meson.project_build_root() / 'src']
        + (path == 'sim/lib/nvml/library' ? ['DIVVY_NVML=' + nvidia_ml.full_path()] : []))
  endforeach
endforeach
