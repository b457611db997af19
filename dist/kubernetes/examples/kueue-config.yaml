# The configuration of Kueue 0.19 for kueue-teams.yaml; see docs/admin/kubernetes-teams.md.
# It belongs in the ConfigMap kueue-manager-config, so kubectl cannot apply it.
apiVersion: config.kueue.x-k8s.io/v1beta2
kind: Configuration
# Every pod in a team's namespace goes through the queue, also without a queue label.
manageJobsWithoutQueueName: true
managedJobsNamespaceSelector:
  matchLabels: {divvy/quota: kueue}
integrations:
  # Other controllers' pods are queued one by one. With `statefulset` or `deployment` here, Kueue
  # refuses to scale a StatefulSet, or to update a Deployment that existed before the queue.
  frameworks: [batch/job, pod]
featureGates:
  # Otherwise, a name that a device class provides skips the transformations.
  KueueDRAIntegrationExtendedResource: false
resources:
  # A workload waits if it requests a resource that is neither in its quota nor excluded here.
  quotaCheckStrategy: BlockUndeclared
  excludeResourcePrefixes: [cpu, memory, ephemeral-storage, hugepages-]
  # With DRA, a claim for a whole GPU counts as nvidia.com/gpu.
  deviceClassMappings:
  - {name: nvidia.com/gpu, deviceClassNames: [divvy-gpu]}
  # A slice counts as the two numbers in its name.
  transformations:
  - {input: nvidia.com/mig-1g.5gb, strategy: Replace, outputs: {divvy/mig-compute: 1, divvy/mig-memory: 5Gi}}
  - {input: nvidia.com/mig-1g.5gb.me, strategy: Replace, outputs: {divvy/mig-compute: 1, divvy/mig-memory: 5Gi}}
  - {input: nvidia.com/mig-1g.6gb, strategy: Replace, outputs: {divvy/mig-compute: 1, divvy/mig-memory: 6Gi}}
  - {input: nvidia.com/mig-1g.6gb.me, strategy: Replace, outputs: {divvy/mig-compute: 1, divvy/mig-memory: 6Gi}}
  - {input: nvidia.com/mig-1g.10gb, strategy: Replace, outputs: {divvy/mig-compute: 1, divvy/mig-memory: 10Gi}}
  - {input: nvidia.com/mig-1g.10gb.me, strategy: Replace, outputs: {divvy/mig-compute: 1, divvy/mig-memory: 10Gi}}
  - {input: nvidia.com/mig-1g.12gb, strategy: Replace, outputs: {divvy/mig-compute: 1, divvy/mig-memory: 12Gi}}
  - {input: nvidia.com/mig-1g.12gb.me, strategy: Replace, outputs: {divvy/mig-compute: 1, divvy/mig-memory: 12Gi}}
  - {input: nvidia.com/mig-1g.18gb, strategy: Replace, outputs: {divvy/mig-compute: 1, divvy/mig-memory: 18Gi}}
  - {input: nvidia.com/mig-1g.18gb.me, strategy: Replace, outputs: {divvy/mig-compute: 1, divvy/mig-memory: 18Gi}}
  - {input: nvidia.com/mig-1g.20gb, strategy: Replace, outputs: {divvy/mig-compute: 1, divvy/mig-memory: 20Gi}}
  - {input: nvidia.com/mig-1g.23gb, strategy: Replace, outputs: {divvy/mig-compute: 1, divvy/mig-memory: 23Gi}}
  - {input: nvidia.com/mig-1g.23gb.me, strategy: Replace, outputs: {divvy/mig-compute: 1, divvy/mig-memory: 23Gi}}
  - {input: nvidia.com/mig-1g.24gb, strategy: Replace, outputs: {divvy/mig-compute: 1, divvy/mig-memory: 24Gi}}
  - {input: nvidia.com/mig-1g.24gb-me, strategy: Replace, outputs: {divvy/mig-compute: 1, divvy/mig-memory: 24Gi}}
  - {input: nvidia.com/mig-1g.24gb.gfx, strategy: Replace, outputs: {divvy/mig-compute: 1, divvy/mig-memory: 24Gi}}
  - {input: nvidia.com/mig-1g.24gb.me, strategy: Replace, outputs: {divvy/mig-compute: 1, divvy/mig-memory: 24Gi}}
  - {input: nvidia.com/mig-1g.24gb.me.all, strategy: Replace, outputs: {divvy/mig-compute: 1, divvy/mig-memory: 24Gi}}
  - {input: nvidia.com/mig-1g.34gb, strategy: Replace, outputs: {divvy/mig-compute: 1, divvy/mig-memory: 34Gi}}
  - {input: nvidia.com/mig-1g.34gb.me, strategy: Replace, outputs: {divvy/mig-compute: 1, divvy/mig-memory: 34Gi}}
  - {input: nvidia.com/mig-1g.35gb, strategy: Replace, outputs: {divvy/mig-compute: 1, divvy/mig-memory: 35Gi}}
  - {input: nvidia.com/mig-1g.35gb.me, strategy: Replace, outputs: {divvy/mig-compute: 1, divvy/mig-memory: 35Gi}}
  - {input: nvidia.com/mig-1g.36gb, strategy: Replace, outputs: {divvy/mig-compute: 1, divvy/mig-memory: 36Gi}}
  - {input: nvidia.com/mig-1g.45gb, strategy: Replace, outputs: {divvy/mig-compute: 1, divvy/mig-memory: 45Gi}}
  - {input: nvidia.com/mig-1g.47gb, strategy: Replace, outputs: {divvy/mig-compute: 1, divvy/mig-memory: 47Gi}}
  - {input: nvidia.com/mig-1g.67gb, strategy: Replace, outputs: {divvy/mig-compute: 1, divvy/mig-memory: 67Gi}}
  - {input: nvidia.com/mig-1g.70gb, strategy: Replace, outputs: {divvy/mig-compute: 1, divvy/mig-memory: 70Gi}}
  - {input: nvidia.com/mig-2g.10gb, strategy: Replace, outputs: {divvy/mig-compute: 2, divvy/mig-memory: 10Gi}}
  - {input: nvidia.com/mig-2g.12gb, strategy: Replace, outputs: {divvy/mig-compute: 2, divvy/mig-memory: 12Gi}}
  - {input: nvidia.com/mig-2g.12gb.me, strategy: Replace, outputs: {divvy/mig-compute: 2, divvy/mig-memory: 12Gi}}
  - {input: nvidia.com/mig-2g.20gb, strategy: Replace, outputs: {divvy/mig-compute: 2, divvy/mig-memory: 20Gi}}
  - {input: nvidia.com/mig-2g.24gb, strategy: Replace, outputs: {divvy/mig-compute: 2, divvy/mig-memory: 24Gi}}
  - {input: nvidia.com/mig-2g.35gb, strategy: Replace, outputs: {divvy/mig-compute: 2, divvy/mig-memory: 35Gi}}
  - {input: nvidia.com/mig-2g.36gb, strategy: Replace, outputs: {divvy/mig-compute: 2, divvy/mig-memory: 36Gi}}
  - {input: nvidia.com/mig-2g.45gb, strategy: Replace, outputs: {divvy/mig-compute: 2, divvy/mig-memory: 45Gi}}
  - {input: nvidia.com/mig-2g.47gb, strategy: Replace, outputs: {divvy/mig-compute: 2, divvy/mig-memory: 47Gi}}
  - {input: nvidia.com/mig-2g.48gb, strategy: Replace, outputs: {divvy/mig-compute: 2, divvy/mig-memory: 48Gi}}
  - {input: nvidia.com/mig-2g.48gb-me, strategy: Replace, outputs: {divvy/mig-compute: 2, divvy/mig-memory: 48Gi}}
  - {input: nvidia.com/mig-2g.48gb.gfx, strategy: Replace, outputs: {divvy/mig-compute: 2, divvy/mig-memory: 48Gi}}
  - {input: nvidia.com/mig-2g.48gb.me.all, strategy: Replace, outputs: {divvy/mig-compute: 2, divvy/mig-memory: 48Gi}}
  - {input: nvidia.com/mig-2g.67gb, strategy: Replace, outputs: {divvy/mig-compute: 2, divvy/mig-memory: 67Gi}}
  - {input: nvidia.com/mig-2g.70gb, strategy: Replace, outputs: {divvy/mig-compute: 2, divvy/mig-memory: 70Gi}}
  - {input: nvidia.com/mig-3g.20gb, strategy: Replace, outputs: {divvy/mig-compute: 3, divvy/mig-memory: 20Gi}}
  - {input: nvidia.com/mig-3g.40gb, strategy: Replace, outputs: {divvy/mig-compute: 3, divvy/mig-memory: 40Gi}}
  - {input: nvidia.com/mig-3g.47gb, strategy: Replace, outputs: {divvy/mig-compute: 3, divvy/mig-memory: 47Gi}}
  - {input: nvidia.com/mig-3g.48gb, strategy: Replace, outputs: {divvy/mig-compute: 3, divvy/mig-memory: 48Gi}}
  - {input: nvidia.com/mig-3g.71gb, strategy: Replace, outputs: {divvy/mig-compute: 3, divvy/mig-memory: 71Gi}}
  - {input: nvidia.com/mig-3g.72gb, strategy: Replace, outputs: {divvy/mig-compute: 3, divvy/mig-memory: 72Gi}}
  - {input: nvidia.com/mig-3g.90gb, strategy: Replace, outputs: {divvy/mig-compute: 3, divvy/mig-memory: 90Gi}}
  - {input: nvidia.com/mig-3g.93gb, strategy: Replace, outputs: {divvy/mig-compute: 3, divvy/mig-memory: 93Gi}}
  - {input: nvidia.com/mig-3g.135gb, strategy: Replace, outputs: {divvy/mig-compute: 3, divvy/mig-memory: 135Gi}}
  - {input: nvidia.com/mig-3g.139gb, strategy: Replace, outputs: {divvy/mig-compute: 3, divvy/mig-memory: 139Gi}}
  - {input: nvidia.com/mig-4g.20gb, strategy: Replace, outputs: {divvy/mig-compute: 4, divvy/mig-memory: 20Gi}}
  - {input: nvidia.com/mig-4g.24gb, strategy: Replace, outputs: {divvy/mig-compute: 4, divvy/mig-memory: 24Gi}}
  - {input: nvidia.com/mig-4g.40gb, strategy: Replace, outputs: {divvy/mig-compute: 4, divvy/mig-memory: 40Gi}}
  - {input: nvidia.com/mig-4g.47gb, strategy: Replace, outputs: {divvy/mig-compute: 4, divvy/mig-memory: 47Gi}}
  - {input: nvidia.com/mig-4g.48gb, strategy: Replace, outputs: {divvy/mig-compute: 4, divvy/mig-memory: 48Gi}}
  - {input: nvidia.com/mig-4g.71gb, strategy: Replace, outputs: {divvy/mig-compute: 4, divvy/mig-memory: 71Gi}}
  - {input: nvidia.com/mig-4g.72gb, strategy: Replace, outputs: {divvy/mig-compute: 4, divvy/mig-memory: 72Gi}}
  - {input: nvidia.com/mig-4g.90gb, strategy: Replace, outputs: {divvy/mig-compute: 4, divvy/mig-memory: 90Gi}}
  - {input: nvidia.com/mig-4g.93gb, strategy: Replace, outputs: {divvy/mig-compute: 4, divvy/mig-memory: 93Gi}}
  - {input: nvidia.com/mig-4g.96gb, strategy: Replace, outputs: {divvy/mig-compute: 4, divvy/mig-memory: 96Gi}}
  - {input: nvidia.com/mig-4g.96gb.gfx, strategy: Replace, outputs: {divvy/mig-compute: 4, divvy/mig-memory: 96Gi}}
  - {input: nvidia.com/mig-4g.135gb, strategy: Replace, outputs: {divvy/mig-compute: 4, divvy/mig-memory: 135Gi}}
  - {input: nvidia.com/mig-4g.139gb, strategy: Replace, outputs: {divvy/mig-compute: 4, divvy/mig-memory: 139Gi}}
  - {input: nvidia.com/mig-7g.40gb, strategy: Replace, outputs: {divvy/mig-compute: 7, divvy/mig-memory: 40Gi}}
  - {input: nvidia.com/mig-7g.80gb, strategy: Replace, outputs: {divvy/mig-compute: 7, divvy/mig-memory: 80Gi}}
  - {input: nvidia.com/mig-7g.94gb, strategy: Replace, outputs: {divvy/mig-compute: 7, divvy/mig-memory: 94Gi}}
  - {input: nvidia.com/mig-7g.96gb, strategy: Replace, outputs: {divvy/mig-compute: 7, divvy/mig-memory: 96Gi}}
  - {input: nvidia.com/mig-7g.141gb, strategy: Replace, outputs: {divvy/mig-compute: 7, divvy/mig-memory: 141Gi}}
  - {input: nvidia.com/mig-7g.144gb, strategy: Replace, outputs: {divvy/mig-compute: 7, divvy/mig-memory: 144Gi}}
  - {input: nvidia.com/mig-7g.180gb, strategy: Replace, outputs: {divvy/mig-compute: 7, divvy/mig-memory: 180Gi}}
  - {input: nvidia.com/mig-7g.186gb, strategy: Replace, outputs: {divvy/mig-compute: 7, divvy/mig-memory: 186Gi}}
  - {input: nvidia.com/mig-7g.269gb, strategy: Replace, outputs: {divvy/mig-compute: 7, divvy/mig-memory: 269Gi}}
  - {input: nvidia.com/mig-7g.278gb, strategy: Replace, outputs: {divvy/mig-compute: 7, divvy/mig-memory: 278Gi}}
