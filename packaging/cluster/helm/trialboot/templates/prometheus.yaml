{{- $monitoring := .Values.monitoring }}
{{- $form := $monitoring.prometheus }}
{{- if eq $form "auto" }}
{{- $hasRules := .Capabilities.APIVersions.Has "monitoring.coreos.com/v1/PrometheusRule" }}
{{- $hasScrapes := .Capabilities.APIVersions.Has "monitoring.coreos.com/v1alpha1/ScrapeConfig" }}
{{- $form = and $hasRules $hasScrapes | ternary "operator" "configmap" }}
{{- end }}

{{- $ruleFiles := list "trialboot.rules.yml" }}
{{- if $monitoring.rebootGate }}{{ $ruleFiles = append $ruleFiles "reboot-gate.yml" }}{{ end }}
{{- if $monitoring.oneKernel }}{{ $ruleFiles = append $ruleFiles "trialboot-one-kernel.rules.yml" }}{{ end }}

{{- $installedRunbook := "file:///usr/share/doc/trialboot/alerts.md" }}
{{- $runbook := $monitoring.runbookBaseUrl | default $installedRunbook }}

{{- if eq $form "operator" }}
{{- $groups := list }}
{{- range $ruleFiles }}
{{- $groups = concat $groups (print "files/" . | $.Files.Get | replace $installedRunbook $runbook | fromYaml).groups }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: trialboot
  namespace: {{ $monitoring.namespace | default .Release.Namespace | quote }}
  labels: {{ toJson $monitoring.labels }}
spec:
  groups:
    {{- toYaml $groups | nindent 4 }}
---
apiVersion: monitoring.coreos.com/v1alpha1
kind: ScrapeConfig
metadata:
  name: trialboot
  namespace: {{ $monitoring.namespace | default .Release.Namespace | quote }}
  labels: {{ toJson $monitoring.labels }}
spec:
  scrapeInterval: {{ $monitoring.interval }}
  kubernetesSDConfigs: [{role: Node}]
  relabelings:
    - {sourceLabels: [__address__], regex: '(.*):\d+', replacement: '$1:{{ $monitoring.port }}', targetLabel: __address__}
    - {sourceLabels: [__meta_kubernetes_node_name], targetLabel: instance}
    - {sourceLabels: [__meta_kubernetes_node_label_topology_kubernetes_io_zone], targetLabel: zone}
    - {replacement: trialboot, targetLabel: job}
{{- else if eq $form "configmap" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: trialboot-prometheus
  namespace: {{ $monitoring.namespace | default .Release.Namespace | quote }}
  labels: {{ toJson $monitoring.labels }}
data:
  prometheus.yml: |
    rule_files: {{ toJson $ruleFiles }}
    scrape_configs:
      - job_name: trialboot
        scrape_interval: {{ $monitoring.interval }}
        kubernetes_sd_configs: [{role: node}]
        relabel_configs:
          - {source_labels: [__address__], regex: '(.*):\d+', replacement: '$1:{{ $monitoring.port }}', target_label: __address__}
          - {source_labels: [__meta_kubernetes_node_name], target_label: instance}
          - {source_labels: [__meta_kubernetes_node_label_topology_kubernetes_io_zone], target_label: zone}
  {{- range $ruleFiles }}
  {{ . }}: |
    {{- print "files/" . | $.Files.Get | replace $installedRunbook $runbook | trim | nindent 4 }}
  {{- end }}
{{- end }}
