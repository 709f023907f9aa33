# Load this file in addition to trialboot.rules.yml if you want some nodes to stay on another kernel.
#
# No trial finds a fault that appears only after its verdict. If all nodes run one kernel, such a fault
# hits all of them at once. The rule is in a separate file because many fleets want a single kernel.

groups:
  - name: trialboot-one-kernel
    rules:
      - alert: TrialbootOneKernel
        expr: |
          count by (cluster, running) (trialboot_info)
          == on (cluster) group_left ()
          (count by (cluster) (trialboot_info) > 2)
        for: 1d
        labels:
          severity: warning
        annotations:
          summary: "All {{ $value }} nodes run kernel {{ $labels.running }}"
          description: >-
            All {{ $value }} nodes have run kernel {{ $labels.running }} for a day. A fault in this
            kernel would hit all of them at once. Keep a few nodes in each zone on another working
            kernel.
          runbook_url: file:///usr/share/doc/trialboot/alerts.md#trialbootonekernel
