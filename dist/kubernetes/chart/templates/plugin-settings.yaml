{{- range $name, $text := dict "divvy-plugin-config" .Values.plugin.config "divvy-layouts" .Values.plugin.layouts }}
{{- if $text }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
data:
  config.yaml: {{ toJson $text }}
{{- end }}
{{- end }}
