# Generated from ../chart/templates/dra-rights.yaml by scripts/manifests.
# The driver's permissions. own-slices.yaml restricts changes to its own node's ResourceSlices.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: divvy-dra-driver
  namespace: divvy
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: divvy-dra-driver
rules:
- apiGroups: [""]
  resources: [nodes]
  verbs: [get]
- apiGroups: [""]
  resources: [pods]
  verbs: [list, watch]
- apiGroups: [resource.k8s.io]
  resources: [resourceslices]
  verbs: [get, list, watch, create, update, delete]
- apiGroups: [resource.k8s.io]
  resources: [resourceclaims]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: divvy-dra-driver
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: divvy-dra-driver
subjects:
- kind: ServiceAccount
  name: divvy-dra-driver
  namespace: divvy
