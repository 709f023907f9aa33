{{- if .Values.dashboard.enabled }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: trialboot-dashboard
  namespace: {{ .Values.monitoring.namespace | default .Release.Namespace | quote }}
  labels: {{ toJson .Values.dashboard.labels }}
data:
  trialboot.json: |
    {{- .Files.Get "files/trialboot.json" | trim | nindent 4 }}
{{- end }}
