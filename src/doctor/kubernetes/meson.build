doctor_kubernetes = static_library('doctor_kubernetes',
  'check.c',
  'check_cluster.c',
  'check_offers.c',
  'check_pods.c',
  'check_quotas.c',
  'gather.c',
  dependencies: jansson_dep,
  kwargs: module)
doctor_kubernetes_dep = declare_dependency(link_with: doctor_kubernetes,
  dependencies: [proto_dep])
