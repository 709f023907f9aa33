# Values for kured's own Helm chart: kured reboots a node when trialboot says so, and the node
# stays cordoned until its trial has ended. Every node needs trialboot 0.4.0 or newer.
# See /usr/share/doc/trialboot/kured.md.

configuration:
  rebootSentinelCommand: trialboot kured sentinel
  # With the default, true, the chart ignores the sentinel command.
  useRebootSentinelHostPath: false
  # A node's turn comes at any time, and kured's default is an hour.
  period: 5m
  # Once prometheusUrl is set, each firing alert pauses kured, except these. They report
  # long-lasting states, or nodes that wait for other nodes to reboot.
  alertFiringOnly: true
  alertFilterRegexp: ^(Watchdog|InfoInhibitor|Trialboot(Recovered|FleetStopped|FleetWaits|NotTried|OneKernel))$

# kured uncordons its node soon after it starts, so it must not start during a trial.
initContainers:
  - name: trial
    image: busybox:1.37.0
    securityContext: {privileged: true, readOnlyRootFilesystem: true}
    command: [busybox, nsenter, -m/proc/1/ns/mnt, -n/proc/1/ns/net, --]
    args: [trialboot, kured, wait, --uncordon]
