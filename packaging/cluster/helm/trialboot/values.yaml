# The settings of the rollout board. A setting that is null is left as it is on the board.
# A pause (gate) and a recall are not values, so that no upgrade or rollback undoes them.
board:
  # How many nodes may be at risk at once: a number, or a share. The nodes' default is 10%.
  # With 0, no node starts a trial.
  budget: null
  # How long a change must have run before most control plane nodes get it. The nodes' default is 1d.
  servers_wait: null
  # How long a node runs a change in service before others may follow. The nodes' default is 30m.
  soak: null
  # How many failures stop an update that has passed on 16 nodes. The nodes' default is 1.
  failures: null
  # Names or patterns of the nodes that try a change first: [worker-1, canary-*]
  first: null

# Nodes may read each other's Node, to see that a control plane node is down or a node was deleted.
readNodes: true
# Nodes may list disruption budgets, to name the one that blocks their drain.
readDisruptionBudgets: true
# Nodes may list Longhorn's volumes, replicas and nodes, so that a reboot waits for a lost replica.
readLonghorn: true

# Runs the DaemonSet trialboot-pod in kube-system. A drained node tests its pod network with it.
# Cilium, or any other DaemonSet without hostNetwork except kured, makes it needless.
testPod: true
# Another image of busybox for that pod, such as the one in your mirror. Empty means Docker Hub's.
testPodImage: ""

monitoring:
  # operator:  a PrometheusRule and a ScrapeConfig, for the Prometheus Operator
  # configmap: the ConfigMap trialboot-prometheus, with prometheus.yml and the rule files
  # auto:      operator if the cluster knows both kinds, otherwise configmap
  # none:      neither
  prometheus: auto
  # Where these objects and the dashboard go. Empty means trialboot-system.
  namespace: ""
  # The labels by which your Prometheus selects rules and scrape configurations.
  labels: {}
  # The port of trialboot-metrics.socket on the nodes, and the time between two scrapes.
  port: 9477
  interval: 30s
  # Alerts that pause kured while a node or a DaemonSet is down, or Longhorn or Ceph lacks a replica.
  rebootGate: true
  # An alert for a cluster whose nodes all run the same kernel.
  oneKernel: false
  # Where you serve the manual's page of alerts, such as https://wiki.example.org/alerts.html.
  # Each alert links to its own heading there. If empty, the links name the file on the nodes,
  # which does not open from a pager.
  runbookBaseUrl: ""

dashboard:
  enabled: true
  # The labels by which Grafana's sidecar finds dashboards.
  labels:
    grafana_dashboard: "1"
