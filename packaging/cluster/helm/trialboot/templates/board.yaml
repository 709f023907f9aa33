{{- /*
The objects of fleet.yaml, read from that file. They outlive the release: without the Role, nodes
cannot read the board and try no change. Only the optional rights go, or their values could not
withdraw them. Such a value is missing after --reuse-values, which counts as true.
*/ -}}
{{- if ne .Release.Namespace "trialboot-system" }}
{{- fail "the nodes look for the board in trialboot-system: add --namespace trialboot-system --create-namespace" }}
{{- end }}

{{- /*
Even without settings there is a table: Helm 3 would delete a missing one with all entries.
The board's own limits are repeated, or Helm would delete those that an earlier revision has set,
even a budget that is 0 by now. No default is written, which Argo CD would enforce over that pause.
*/ -}}
{{- $board := lookup "v1" "ConfigMap" "trialboot-system" "trialboot-fleet" }}
{{- $settings := pick ($board.data | default dict) "budget" "servers_wait" }}
{{- range $key, $value := .Values.board }}
{{- if kindIs "slice" $value }}
{{- $_ := set $settings $key (join ", " $value) }}
{{- else if not (kindIs "invalid" $value) }}
{{- $_ := set $settings $key (toString $value) }}
{{- end }}
{{- end }}

{{- $rights := dict "trialboot-fleet" "readNodes" "trialboot-disruption-budgets" "readDisruptionBudgets" "trialboot-longhorn" "readLonghorn" }}
{{- range .Files.Get "files/fleet.yaml" | required "files/fleet.yaml is missing" | splitList "\n---\n" }}
{{- $object := fromYaml . }}
{{- $isOptional := hasPrefix "ClusterRole" $object.kind }}
{{- $isWithdrawn := and $isOptional (eq (get $rights $object.metadata.name | get $.Values | toString) "false") }}
{{- if not (or $isWithdrawn (eq $object.kind "Namespace")) }}
{{- if not $isOptional }}
{{- $annotations := $object.metadata.annotations | default dict }}
{{- $_ := set $object.metadata "annotations" (set $annotations "helm.sh/resource-policy" "keep") }}
{{- end }}
{{- if eq $object.kind "ConfigMap" }}
{{- $_ := set $object "data" $settings }}
{{- end }}
---
{{ toYaml $object }}
{{- end }}
{{- end }}
