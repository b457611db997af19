doctor = static_library('doctor',
  'ask.c', 'card_rules.c', 'container_rules.c', 'cut_rules.c', 'doctor.c', 'driver_rules.c', 'facts.c', 'gather.c', 'host.c',
  'keepers.c', 'logs.c', 'mask.c', 'message_rules.c', 'mode_rules.c', 'others.c', 'paste.c', 'room.c', 'run_rules.c',
  'scheduler_rules.c', 'session_rules.c',
  'setting_rules.c', 'shell.c', 'slice_rules.c', 'slurm.c', 'smi.c', 'smi_rules.c', 'system.c', 'tar.c', 'visible.c',
  include_directories: src_inc,
  dependencies: [plan_dep, driver_dep, words_dep, slurm_dep])
doctor_dep = declare_dependency(link_with: doctor, dependencies: [plan_dep, driver_dep, words_dep, slurm_dep])
