# Values for kured's own Helm chart: kured reboots a node when trialboot says so, and the node
# stays cordoned until its boot has passed. Every node needs trialboot.
# Some values repeat the chart's defaults, so that they hold over a kured that was set up otherwise.
# See /usr/share/doc/trialboot/reboots.md.

configuration:
  # kured asks each minute, also outside its window, so only the reboot command takes a turn.
  rebootSentinelCommand: trialboot kured sentinel --no-reserve --reboot-required
  rebootCommand: sh -c "trialboot kured reserve --reboot-required && systemctl reboot"
  rebootMethod: command
  # With the default, true, the chart ignores the sentinel command.
  useRebootSentinelHostPath: false
  # A node's turn comes at any time, and kured's default is an hour.
  period: 5m
  # A drain that a disruption budget blocks must give up the lock: the node that breaks the other
  # replicas needs it to roll back. kured uncordons, and the node asks again an hour later.
  # Raise it for slower drains.
  drainTimeout: 30m
  forceReboot: false
  # A deleted node would keep the lock for ever. The rollout board still holds a bad change back;
  # without a board, set this to 0.
  lockTtl: 24h
  # Once prometheusUrl is set, these alerts pause kured, and no others: a stock Prometheus always
  # has some firing, and most of trialboot's end only with a reboot.
  alertFiringOnly: true
  alertFilterMatchOnly: true
  alertFilterRegexp: ^RebootGate.*$

# Both commands enter the host. kured takes a sentinel that cannot for "no reboot needed".
containerSecurityContext:
  privileged: true
  allowPrivilegeEscalation: true

# On a node without trialboot the pod never starts, which would stop an update of one pod at a time.
updateStrategy: RollingUpdate
maxUnavailable: 100%

# kured uncordons its node soon after it starts, so it must not start before the boot's verdict.
# If kured's postRebootNodeLabels must be set before the uncordon, remove --uncordon.
initContainers:
  - name: trial
    image: busybox:1.37.0
    securityContext: {privileged: true, readOnlyRootFilesystem: true}
    command: [busybox, nsenter, -m/proc/1/ns/mnt, -n/proc/1/ns/net, --]
    args: [trialboot, kured, wait, --uncordon]
