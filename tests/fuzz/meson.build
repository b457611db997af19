# One line per parser: fuzz_<name>.c (LLVMFuzzerTestOneInput) and the module that it tests. Seeds
# are in corpus/<name>/. Without libFuzzer each target replays its seeds, so every input that once
# caused a failure is a regression test.
fuzz_targets = {
  'api_body': daemon_dep,
  'http': rpc_dep,
  'endpoint': endpoint_dep,
  'load_report': endpoint_dep,
  'options': subcommands_dep,
  'text': parse_dep,
  'kernel_line': driver_dep,
  'mps': mps_dep,
  'replica': replica_dep,
  'workload': advisor_dep,
  'timeslice': sharing_dep,
  'trace': replay_dep,
  'address': proto_dep,
  'jobdir': [jobdir_dep, driver_dep],
  'apply': apply_dep,
  'model_json': proto_dep,
  'request': proto_dep,
  'yaml': config_dep,
  'board': config_dep,
  'recording': sim_command_dep,
  'script': config_dep,
  'slurm_rows': slurm_client_dep,
  'service': client_service_dep,
  'layout': [config_dep, plan_dep],
  'mig_files': [config_dep, plan_dep],
  'config': config_dep,
  'dcgm_counters': metrics_dep,
  'ldcache': grant_dep,
  'mountinfo': supervise_dep,
  'scrollback': supervise_dep,
  'attach': supervise_dep,
  'doctor': doctor_dep,
  'vgpu_request': [proto_dep, vgpu_plan_dep],
  'value': [libdivvy_dep, parse_dep],
}
if kubernetes_found
  fuzz_targets += { 'claims': dra_dep, 'grpc': device_plugin_dep, 'kubelet': device_plugin_dep }
endif

fuzz_args = get_option('fuzz') ? ['-fsanitize=fuzzer'] : []
fuzz_main = get_option('fuzz') ? [] : ['replay.c']

fuzzers = []
foreach name, modules : fuzz_targets
  fuzzer = executable('fuzz_' + name, 'fuzz_' + name + '.c', fuzz_main,
    include_directories: tests_inc, dependencies: modules, link_args: fuzz_args)
  fuzzers += fuzzer
  if not get_option('fuzz')
    test('seeds of ' + name, hermetic, suite: 'fuzz', protocol: 'tap',
      args: [fuzzer, meson.current_source_dir() / 'corpus' / name])
  endif
endforeach
alias_target('fuzzers', fuzzers)
