{{- /*
A DaemonSet of this name that the release does not own is the operator's, perhaps with another
image. It stays as it is, and does the same job. Values may be missing after --reuse-values.
*/ -}}
{{- $pod := .Files.Get "files/trialboot-pod.yaml" | required "files/trialboot-pod.yaml is missing" | fromYaml }}
{{- if ne (toString .Values.testPod) "false" }}
{{- $live := lookup "apps/v1" "DaemonSet" $pod.metadata.namespace $pod.metadata.name }}
{{- if or (not $live) (eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $live) .Release.Name) }}
{{- with .Values.testPodImage }}
{{- $_ := set (first $pod.spec.template.spec.containers) "image" . }}
{{- end }}
{{ toYaml $pod }}
{{- end }}
{{- end }}
