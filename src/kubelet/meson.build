kubelet = static_library('kubelet', '../doctor/kubernetes/check.c', '../doctor/kubernetes/check_cluster.c', '../doctor/kubernetes/read.c',
  include_directories: src_inc,
  dependencies: [model_dep])
kubelet_dep = declare_dependency(link_with: kubelet, dependencies: [model_dep])
