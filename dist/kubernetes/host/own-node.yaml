# Generated from ../chart/templates/own-node.yaml by scripts/manifests.
# RBAC roles cannot restrict a pod to its own node, so this policy does. Divvy's service accounts
# may change only the node that their pod runs on, and only its GPU labels and resources.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: divvy-own-node
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [UPDATE]
      resources: [nodes, nodes/status]
  matchConditions:
  - name: divvy
    expression: request.userInfo.username.startsWith('system:serviceaccount:divvy:')
  variables:
  - name: own
    expression: >-
      'authentication.kubernetes.io/node-name' in request.userInfo.extra
      ? request.userInfo.extra['authentication.kubernetes.io/node-name'][0] : '(unknown)'
  - {name: old, expression: dyn(oldObject).status}
  - {name: new, expression: dyn(object).status}
  validations:
  - expression: object.metadata.name == variables.own
    messageExpression: >-
      'Divvy on node ' + variables.own + ' may not change node ' + object.metadata.name
  - expression: object.spec == oldObject.spec
    message: Divvy may not change the spec of a node
  - expression: >-
      object.metadata.?labels.orValue({}).all(key, key.startsWith('nvidia.com/') ||
      key in oldObject.metadata.?labels.orValue({}) &&
      oldObject.metadata.labels[key] == object.metadata.labels[key])
    message: Divvy may set only nvidia.com labels on a node
  - expression: >-
      oldObject.metadata.?labels.orValue({}).all(key, key.startsWith('nvidia.com/') ||
      key in object.metadata.?labels.orValue({}))
    message: Divvy may remove only nvidia.com labels from a node
  - expression: >-
      ['addresses', 'conditions', 'config', 'daemonEndpoints', 'features', 'images', 'nodeInfo', 'phase',
      'runtimeHandlers', 'volumesAttached', 'volumesInUse'].all(part, variables.old[?part] == variables.new[?part])
    message: Divvy may change nothing but resources in the status of a node
  - expression: >-
      ['allocatable', 'capacity'].all(part,
      variables.new[?part].orValue({}).all(key, key.matches('^(nvidia[.]com|divvy)/') ||
      variables.old[?part][?key] == variables.new[?part][?key]) &&
      variables.old[?part].orValue({}).all(key, key.matches('^(nvidia[.]com|divvy)/') ||
      variables.new[?part][?key].hasValue()))
    message: Divvy may set only nvidia.com and divvy resources on a node
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: divvy-own-node
spec:
  policyName: divvy-own-node
  validationActions: [Deny]
