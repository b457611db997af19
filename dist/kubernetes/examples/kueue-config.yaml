# The configuration of Kueue 0.19 for kueue-teams.yaml; see docs/admin/kubernetes-teams.md.
# It belongs in the ConfigMap kueue-manager-config, so kubectl cannot apply it.
apiVersion: config.kueue.x-k8s.io/v1beta2
kind: Configuration
managedJobsNamespaceSelector:
  matchLabels: {divvy/quota: kueue}
integrations:
  # Other controllers' pods are queued one by one. With `statefulset` or `deployment` here, Kueue
  # refuses to scale a StatefulSet, or to update a Deployment that existed before the queue.
  frameworks: [batch/job, pod]
resources:
  # A workload waits if it requests a resource that is neither in its quota nor excluded here.
  quotaCheckStrategy: BlockUndeclared
  excludeResourcePrefixes: [cpu, memory, ephemeral-storage, hugepages-]
  # With DRA, a claim counts toward the quota of its device's name.
  deviceClassMappings:
  - {name: nvidia.com/gpu, deviceClassNames: [divvy-gpu]}
  - {name: nvidia.com/mig-1g.10gb, deviceClassNames: [divvy-mig-1g.10gb]}
