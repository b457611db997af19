{{- $kubelet := clean .Values.kubeletRoot -}}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: divvy-dra-driver
  namespace: {{ .Release.Namespace }}
spec:
  selector:
    matchLabels: {app: divvy-dra-driver}
  template:
    metadata:
      labels: {app: divvy-dra-driver}
    spec:
      serviceAccountName: divvy-dra-driver
      {{- include "divvy.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: 10
      {{- include "divvy.affinity" (dict "own" "dra" "nvidia" "divvy-dra") | nindent 6 }}
      containers:
      - name: driver
        {{- include "divvy.image" . | nindent 8 }}
        command: [divvy-dra-driver{{ if ne $kubelet "/var/lib/kubelet" }}, --kubelet={{ $kubelet }}{{ end }}]
        {{- with .Values.dra.args }}
        args: {{ toJson . }}
        {{- end }}
        env:
        {{- include "divvy.env" .Values.dra.env | nindent 8 }}
        resources: {{- toYaml .Values.dra.resources | nindent 10 }}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
          seLinuxOptions: {type: spc_t} # sockets of the kubelet and of divvyd
        volumeMounts:
        - {name: device-plugins, mountPath: /var/lib/kubelet/device-plugins} # lock file: one plugin per node
        - {name: plugins, mountPath: {{ $kubelet }}/plugins}
        - {name: registry, mountPath: {{ $kubelet }}/plugins_registry}
        - {name: pod-resources, mountPath: {{ $kubelet }}/pod-resources} # which old slices have a pod
        - {name: divvy, mountPath: /run/divvy}
        - {name: cdi, mountPath: /run/cdi, readOnly: true}
      volumes:
      - name: device-plugins
        hostPath: {path: /var/lib/kubelet/device-plugins, type: Directory}
      - name: plugins
        hostPath: {path: {{ $kubelet }}/plugins, type: DirectoryOrCreate}
      - name: registry
        hostPath: {path: {{ $kubelet }}/plugins_registry, type: Directory}
      - name: pod-resources
        hostPath: {path: {{ $kubelet }}/pod-resources, type: Directory}
      - name: divvy
        hostPath: {path: /run/divvy, type: DirectoryOrCreate}
      - name: cdi
        hostPath: {path: /run/cdi, type: DirectoryOrCreate}
