{{- /*
The objects of fleet.yaml, read from that file. They outlive the release: without the Role, nodes
cannot read the board and try no change.
*/ -}}
{{- if ne .Release.Namespace "trialboot-system" }}
{{- fail "the nodes look for the board in trialboot-system: add --namespace trialboot-system --create-namespace" }}
{{- end }}

{{- /* Even without settings there is a table: Helm 3 would delete a missing one with all entries. */ -}}
{{- $settings := dict }}
{{- range $key, $value := .Values.board }}
{{- if kindIs "slice" $value }}
{{- $_ := set $settings $key (join ", " $value) }}
{{- else if not (kindIs "invalid" $value) }}
{{- $_ := set $settings $key (toString $value) }}
{{- end }}
{{- end }}

{{- range .Files.Get "files/fleet.yaml" | required "files/fleet.yaml is missing" | splitList "\n---\n" }}
{{- $object := fromYaml . }}
{{- if ne $object.kind "Namespace" }}
{{- $_ := set $object.metadata "annotations" (dict "helm.sh/resource-policy" "keep") }}
{{- if eq $object.kind "ConfigMap" }}
{{- $_ := set $object "data" $settings }}
{{- end }}
---
{{ toYaml $object }}
{{- end }}
{{- end }}
