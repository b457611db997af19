{{- if .Values.dra.deviceClasses }}
{{- $foreign := splitList " " (include "divvy.foreignClasses" .) }}
{{- /* The file is the output of divvy-dra-driver --device-classes. */}}
{{- range (.Files.Get "device-classes.json" | fromJson).items }}
{{- if not (has .metadata.name $foreign) }}
---
{{ toYaml . }}
{{- end }}
{{- end }}
{{- end }}
