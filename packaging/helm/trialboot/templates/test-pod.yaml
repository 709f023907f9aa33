{{- if .Values.testPod }}
{{ .Files.Get "files/trialboot-pod.yaml" | required "files/trialboot-pod.yaml is missing" }}
{{- end }}
