{{/*
The names of the device classes that the cluster has from another source, such as kubectl apply,
separated by spaces. Helm would refuse the whole release if it contained one of them.
*/}}
{{- define "divvy.foreignClasses" -}}
{{- $names := list -}}
{{- range (lookup "resource.k8s.io/v1" "DeviceClass" "" "").items -}}
{{- $owner := get (.metadata.annotations | default dict) "meta.helm.sh/release-name" -}}
{{- if and (hasPrefix "divvy-" .metadata.name) (ne $owner $.Release.Name) -}}
{{- $names = append $names .metadata.name -}}
{{- end -}}
{{- end -}}
{{- join " " $names -}}
{{- end }}
