{{- if .Values.divvyd.enabled -}}
# divvy.yaml for all nodes. After a change: kubectl -n divvy rollout restart daemonset/divvyd
apiVersion: v1
kind: ConfigMap
metadata:
  name: divvyd
  namespace: {{ .Release.Namespace }}
data:
  divvy.yaml: |
    {{- trim .Values.divvyd.config | nindent 4 }}
  {{- with .Values.metrics.dcgmCounters }}
    dcgm_counters: /etc/divvy/counters.csv
  counters.csv: {{ toJson . }}
  {{- end }}
{{- end }}
