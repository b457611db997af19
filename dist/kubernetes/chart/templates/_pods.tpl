{{/* Fields of every pod. */}}
{{- define "divvy.pod" -}}
priorityClassName: {{ .Values.priorityClassName }}
tolerations: {{ toJson .Values.tolerations }}
{{- if .Values.hostNetwork }}
hostNetwork: true
{{- end }}
{{- with .Values.imagePullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- end }}

{{/*
Selects nodes by the values of Divvy's label or, if they lack it, by those of the GPU Operator's,
which the Operator may delete.

Before the Operator unloads the driver, it pauses its labels: "true" becomes
"paused-for-driver-upgrade", "false" stays, and other values get that suffix. The pods leave
meanwhile, because divvyd keeps the GPUs open. In its DRA mode, the Operator has only the last label.
*/}}
{{- define "divvy.affinity" -}}
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms:
      - matchExpressions:
        - {key: divvy/plugin, operator: In, values: [{{ .own }}]}
        {{- range list "device-plugin" "client" "dra-validator" }}
        - key: nvidia.com/gpu.deploy.{{ . }}
          operator: NotIn
          values: [paused-for-driver-upgrade, divvy_paused-for-driver-upgrade, divvy-dra_paused-for-driver-upgrade]
        {{- end }}
      - matchExpressions:
        - {key: divvy/plugin, operator: DoesNotExist}
        - {key: nvidia.com/gpu.deploy.device-plugin, operator: In, values: [{{ .nvidia }}]}
{{- end }}

{{- define "divvy.image" -}}
image: {{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- with .Values.image.pullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
{{- end }}

{{/* NODE_NAME and the variables of the given map. */}}
{{- define "divvy.env" -}}
- name: NODE_NAME
  valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
{{- range $name, $value := . }}
- {name: {{ quote $name }}, value: {{ quote $value }}}
{{- end }}
{{- end }}

{{/* In a shared namespace such as kube-system, the policies must not restrict other accounts. */}}
{{- define "divvy.accountPrefix" -}}
{{ if ne .Release.Namespace "divvy" }}divvy-{{ end }}
{{- end }}
