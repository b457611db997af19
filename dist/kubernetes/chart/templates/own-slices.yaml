apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: divvy-own-slices
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [resource.k8s.io]
      apiVersions: ["*"]
      operations: [CREATE, UPDATE, DELETE]
      resources: [resourceslices]
  matchConditions:
  - name: divvy
    expression: request.userInfo.username.startsWith('system:serviceaccount:{{ .Release.Namespace }}:{{ include "divvy.accountPrefix" . }}')
  variables:
  - name: own
    expression: >-
      'authentication.kubernetes.io/node-name' in request.userInfo.extra
      ? request.userInfo.extra['authentication.kubernetes.io/node-name'][0] : '(unknown)'
  - name: node
    expression: >-
      (request.operation == 'DELETE' ? oldObject : object).spec.?nodeName.orValue('(none)')
  validations:
  - expression: variables.node == variables.own
    messageExpression: >-
      'Divvy on node ' + variables.own + ' may not change the ResourceSlices of node ' + variables.node
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: divvy-own-slices
spec:
  policyName: divvy-own-slices
  validationActions: [Deny]
