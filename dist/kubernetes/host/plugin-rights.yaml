# Generated from ../chart/templates/plugin-rights.yaml by scripts/manifests.
# The plugin's permissions. own-node.yaml restricts changes to the node that it runs on.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: divvy-device-plugin
  namespace: divvy
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: divvy-device-plugin
rules:
- apiGroups: [""]
  resources: [nodes]
  verbs: [get, list, watch, patch]
- apiGroups: [""]
  resources: [nodes/status]
  verbs: [get, patch]
- apiGroups: [""]
  resources: [pods]
  verbs: [list, watch]
- apiGroups: [""]
  resources: [events]
  verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: divvy-device-plugin
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: divvy-device-plugin
subjects:
- kind: ServiceAccount
  name: divvy-device-plugin
  namespace: divvy
---
# Ensures that only one node creates a slice for each pending pod.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: divvy-device-plugin
  namespace: divvy
rules:
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [get, create, update, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: divvy-device-plugin
  namespace: divvy
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: divvy-device-plugin
subjects:
- kind: ServiceAccount
  name: divvy-device-plugin
  namespace: divvy
