# Pauses kured while a node cannot be reached from outside the cluster, as behind a broken switch
# port. The node stays in service, and automatic upgrades go on.
#
# It needs a blackbox exporter outside the cluster. Give Prometheus this job, with your exporter's
# address, and a port that also answers on a drained node:
#
#   - job_name: node-traffic
#     scrape_interval: 15s
#     metrics_path: /probe
#     params: {module: [http_2xx]}
#     kubernetes_sd_configs: [{role: node}]
#     relabel_configs:
#       - {source_labels: [__meta_kubernetes_node_name], target_label: node}
#       - source_labels: [__meta_kubernetes_node_address_InternalIP]
#         replacement: http://$1:30080/
#         target_label: __param_target
#       - {target_label: __address__, replacement: "blackbox.example.org:9115"}
#
# Check that probe_success is 1 for all nodes, and then load this file beside trialboot's reboot gate.

groups:
  - name: reboot-gate-traffic
    rules:
      # It has no 'for', because kured goes on within a minute or two after the uncordon. An exporter
      # that does not answer pauses kured too. A node that awaits its rollback must not pause that.
      - alert: RebootGateNodeUnreachable
        expr: |
          group by (cluster, node) (probe_success{job="node-traffic"} == 0 or up{job="node-traffic"} == 0)
          unless on (cluster, node) node:trialboot_overlooked
          unless on (cluster) cluster:trialboot_only_repairs_due_by_board
        labels:
          severity: none
        annotations:
          summary: "{{ $labels.node }} is not reached from outside: no other node is rebooted"
