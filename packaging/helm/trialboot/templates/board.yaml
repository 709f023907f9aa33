{{- /*
The objects of fleet.yaml, read from that file. They outlive the release: without the Role, nodes
cannot read the board and try no change. Only the optional rights go, or their values could not
withdraw them. Such a value is missing after --reuse-values, which counts as true.
*/ -}}
{{- if ne .Release.Namespace "trialboot-system" }}
{{- fail "the nodes look for the board in trialboot-system: add --namespace trialboot-system --create-namespace" }}
{{- end }}

{{- /* Even without settings there is a table: Helm 3 would delete a missing one with all entries. */ -}}
{{- $settings := dict }}
{{- /*
A new board gets a budget. One that exists keeps what it has, because older plays would time out.
Without a cluster to ask, as under «helm template», the board may exist.
*/ -}}
{{- $board := lookup "v1" "ConfigMap" "trialboot-system" "trialboot-fleet" }}
{{- if $board }}
{{- $settings = pick ($board.data | default dict) "budget" "servers_wait" }}
{{- else if lookup "v1" "Namespace" "" "kube-system" }}
{{- $settings = dict "budget" "10%" "servers_wait" "1d" }}
{{- end }}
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
