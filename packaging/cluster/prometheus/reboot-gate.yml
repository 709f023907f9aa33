# The alerts named RebootGate* pause kured, and should page nobody. Those for nodes and DaemonSets
# need kube-state-metrics. A gate whose metrics Prometheus lacks never fires, so a warning tells of
# storage that is installed and not scraped.
# See /usr/share/doc/trialboot/reboots.md.

groups:
  - name: reboot-gate
    rules:
      # A node that is up, has been broken for an hour, and waits for a reboot: a return or a fix.
      # After a bad soak its verdict may be sound. Its faults must not pause that reboot.
      - record: node:trialboot_awaits_repair
        expr: |
          max by (cluster, node) (label_replace(
            (
              min_over_time(trialboot_verdict{outcome="worse"}[1h]) == 1
              and trialboot_verdict{outcome="worse"} offset 1h == 1
              or
              trialboot_return_pending{reason="unwell"} == 1
              and trialboot_return_pending{reason="unwell"} offset 1h == 1
            )
            and on (cluster, job, instance) trialboot_reboot_pending == 1,
            "node", "$1", "instance", "(.+)"
          ))

      # A recalled node may have a fault that its verdict does not show.
      - record: node:trialboot_overlooked
        expr: |
          node:trialboot_awaits_repair
          or max by (cluster, node) (label_replace(
            trialboot_return_pending == 1 and trialboot_return_pending offset 1h == 1,
            "node", "$1", "instance", "(.+)"
          ))

      # The nodes that kured would reboot now. Only its own metric shows a reboot for a new libc.
      - record: node:trialboot_reboot_due
        expr: |
          max by (cluster, node) (
            label_replace(
              (trialboot_reboot_pending == 1 or trialboot_update_pending_info{reason="reboot"})
              unless on (cluster, job, instance) trialboot_may_reboot == 0
              unless on (cluster, job, instance) trialboot_reboot_offer_expiry_timestamp_seconds < time(),
              "node", "$1", "instance", "(.+)"
            )
            or kured_reboot_required == 1
          )

      # A gate opens for all nodes, and storage does not say which node lacks a replica. So a gate
      # gives way only if no healthy node would pass it, and an hour after the last reboot.
      - record: cluster:trialboot_only_repairs_due
        expr: |
          group by (cluster) (node:trialboot_reboot_due)
          unless on (cluster) (node:trialboot_reboot_due unless node:trialboot_awaits_repair)
          unless on (cluster) changes(up{job=~".*trialboot.*"}[1h]) > 0
          unless on (cluster) changes(trialboot_boot_duration_seconds[1h]) > 0

      # While another node is down, only the rollout board protects the control plane's quorum.
      - record: cluster:trialboot_only_repairs_due_by_board
        expr: |
          cluster:trialboot_only_repairs_due
          and on (cluster) trialboot_fleet{answer="off"} == 0
          unless on (cluster) trialboot_fleet{answer="off"} == 1

      - alert: RebootGateNodeNotReady
        expr: |
          kube_node_status_condition{condition="Ready", status="true"} == 0
          unless on (cluster, node) node:trialboot_overlooked
          unless on (cluster) cluster:trialboot_only_repairs_due_by_board
        labels:
          severity: none
        annotations:
          summary: "{{ $labels.node }} is not Ready: no other node is rebooted"

      # Agents of CNIs, kube-proxy and whatever else each node needs. kured's own pod never starts on
      # a node without trialboot. Nothing depends on the test pod, whose image a cluster may be unable
      # to pull. A manager of Longhorn that is down reports no degraded volume.
      - alert: RebootGateDaemonSetIncomplete
        expr: |
          (
            kube_daemonset_status_number_unavailable{
              namespace=~"kube-(system|flannel)|cilium.*|calico-system|tigera-operator|openshift-.*",
              daemonset!~".*kured.*|trialboot-pod"
            }
            or kube_daemonset_status_number_unavailable{daemonset="longhorn-manager"}
          ) > 0
          unless
          kube_daemonset_status_number_unavailable
          <= on (cluster, namespace, daemonset) group_left ()
          count by (cluster, namespace, daemonset) (
            group by (cluster, namespace, daemonset, node) (label_replace(
              kube_pod_info{created_by_kind="DaemonSet"}
              and on (cluster, node) node:trialboot_overlooked
              unless on (cluster, namespace, pod) kube_pod_status_ready{condition="true"} == 1,
              "daemonset", "$1", "created_by_name", "(.+)"
            ))
          )
          unless on (cluster) cluster:trialboot_only_repairs_due_by_board
        labels:
          severity: none
        annotations:
          summary: "{{ $labels.daemonset }} does not run on {{ $value }} nodes: no node is rebooted"

      # Up to Longhorn 1.10 the value is the state: 2 is degraded, 3 faulted. Later a label is.
      # The storage rules look back five minutes, because a drain also moves the pods that report.
      - alert: RebootGateLonghornDegraded
        expr: |
          max by (cluster, volume) (
            max_over_time(longhorn_volume_robustness{state=""}[5m]) >= 2
            or max_over_time(longhorn_volume_robustness{state=~"degraded|faulted"}[5m]) == 1
          )
          unless on (cluster) cluster:trialboot_only_repairs_due
        labels:
          severity: none
        annotations:
          summary: "Longhorn's volume {{ $labels.volume }} lacks a replica: no node is rebooted"

      # HEALTH_WARN alone does not count: noout or an old crash report keep it for weeks.
      - alert: RebootGateCephNotClean
        expr: |
          count by (cluster, namespace) (
            max_over_time((ceph_pg_total - ceph_pg_clean)[5m:30s]) > 0
            or min_over_time(ceph_mon_quorum_status[5m]) == 0
            or max_over_time(ceph_health_status[5m]) == 2
          )
          unless on (cluster) cluster:trialboot_only_repairs_due
        labels:
          severity: none
        annotations:
          summary: "Ceph lacks a replica or a monitor, or has an error: no node is rebooted"

      # Longhorn without a volume reports only its nodes. Rook's manager reports for Ceph.
      - alert: TrialbootStorageGateBlind
        expr: |
          (
            label_replace(
              group by (cluster) (
                kube_daemonset_status_desired_number_scheduled{daemonset="longhorn-manager"} > 0
              )
              unless on (cluster) longhorn_volume_robustness
              unless on (cluster) longhorn_node_count_total,
              "gate", "RebootGateLonghornDegraded", "", ""
            )
            or label_replace(
              group by (cluster) (kube_deployment_spec_replicas{deployment=~"rook-ceph-mgr-.+"} > 0)
              unless on (cluster) ceph_health_status,
              "gate", "RebootGateCephNotClean", "", ""
            )
          )
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.gate }} cannot pause kured: Prometheus gets no metrics of that storage"
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootstoragegateblind

      - alert: TrialbootRebootsPaused
        expr: |
          count by (cluster, gate) (label_replace(
            ALERTS{alertname=~"RebootGate.*", alertstate="firing"}, "gate", "$1", "alertname", "(.+)"
          ))
        for: 6h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.gate }} has paused all reboots for six hours"
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootrebootspaused
