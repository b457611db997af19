# Kueue's queues for two teams that share four GPUs of 80 GB; see docs/admin/kubernetes-teams.md.
# Each team has the slices of one GPU and one whole GPU, and borrows what the other leaves idle.
# Kueue must run with kueue-config.yaml.
#
# Kueue stops the Jobs that already run in these namespaces. Apply this file with the commands on
# that page, which wait for them.
apiVersion: kueue.x-k8s.io/v1beta2
kind: ResourceFlavor
metadata: {name: gpus}
---
apiVersion: v1
kind: Namespace
metadata:
  name: team-a
  labels: {divvy/quota: kueue}
---
apiVersion: kueue.x-k8s.io/v1beta2
kind: ClusterQueue
metadata: {name: team-a}
spec:
  cohortName: teams
  namespaceSelector:
    matchLabels: {kubernetes.io/metadata.name: team-a}
  preemption: {reclaimWithinCohort: Any, withinClusterQueue: LowerPriority}
  resourceGroups:
  - coveredResources: [divvy/mig-compute, divvy/mig-memory, nvidia.com/gpu]
    flavors:
    - name: gpus
      resources:
      - {name: divvy/mig-compute, nominalQuota: 7}
      - {name: divvy/mig-memory, nominalQuota: 80Gi}
      - {name: nvidia.com/gpu, nominalQuota: 1}
---
apiVersion: kueue.x-k8s.io/v1beta2
kind: LocalQueue
metadata: {name: default, namespace: team-a}
spec: {clusterQueue: team-a}
---
apiVersion: v1
kind: Namespace
metadata:
  name: team-b
  labels: {divvy/quota: kueue}
---
apiVersion: kueue.x-k8s.io/v1beta2
kind: ClusterQueue
metadata: {name: team-b}
spec:
  cohortName: teams
  namespaceSelector:
    matchLabels: {kubernetes.io/metadata.name: team-b}
  preemption: {reclaimWithinCohort: Any, withinClusterQueue: LowerPriority}
  resourceGroups:
  - coveredResources: [divvy/mig-compute, divvy/mig-memory, nvidia.com/gpu]
    flavors:
    - name: gpus
      resources:
      - {name: divvy/mig-compute, nominalQuota: 7}
      - {name: divvy/mig-memory, nominalQuota: 80Gi}
      - {name: nvidia.com/gpu, nominalQuota: 1}
---
apiVersion: kueue.x-k8s.io/v1beta2
kind: LocalQueue
metadata: {name: default, namespace: team-b}
spec: {clusterQueue: team-b}
