doctor = static_library('doctor',
  'ask.c', 'rules/card_rules.c', 'rules/container_rules.c', 'rules/cut_rules.c', 'doctor.c', 'rules/driver_rules.c', 'facts.c', 'gather.c', 'host.c',
  'keepers.c', 'logs.c', 'mask.c', 'rules/message_rules.c', 'rules/mode_rules.c', 'others.c', 'paste.c', 'room.c', 'rules/run_rules.c',
  'rules/scheduler_rules.c', 'rules/session_rules.c',
  'rules/setting_rules.c', 'shell.c', 'rules/slice_rules.c', 'slurm.c', 'smi.c', 'rules/smi_rules.c', 'system.c', 'tar.c', 'visible.c',
  include_directories: src_inc,
  dependencies: [plan_dep, driver_dep, words_dep, slurm_dep])
doctor_dep = declare_dependency(link_with: doctor, dependencies: [plan_dep, driver_dep, words_dep, slurm_dep])
