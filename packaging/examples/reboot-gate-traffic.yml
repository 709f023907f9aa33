# Pauses kured while a node cannot be reached from outside the cluster, as behind a broken switch
# port. It needs a job 'node-traffic' for the blackbox exporter, whose targets have the label 'node'.
# Load it beside trialboot's reboot gate. See /usr/share/doc/trialboot/reboots.md.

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
