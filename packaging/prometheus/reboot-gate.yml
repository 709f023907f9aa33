# Alerts that pause reboots and should page nobody. A reboot daemon that checks alerts starts no reboot
# while one of them fires. They need kube-state-metrics. To set up kured, see
# /usr/share/doc/trialboot/kured.md.

groups:
  - name: reboot-gate
    rules:
      - alert: RebootGateNodeNotReady
        expr: kube_node_status_condition{condition="Ready", status="true"} == 0
        labels:
          severity: none
        annotations:
          summary: "{{ $labels.node }} is not Ready: no other node is rebooted"

      # Agents of CNIs, kube-proxy and whatever else each node needs.
      - alert: RebootGateDaemonSetIncomplete
        expr: |
          kube_daemonset_status_number_unavailable{
            namespace=~"kube-(system|flannel)|cilium.*|calico-system|tigera-operator|openshift-.*"
          } > 0
        labels:
          severity: none
        annotations:
          summary: "{{ $labels.daemonset }} does not run on {{ $value }} nodes: no node is rebooted"
