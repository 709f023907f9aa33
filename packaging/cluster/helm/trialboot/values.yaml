# Values for the board's settings budget, servers_wait, soak, failures and first (a list), which
# files/fleet.yaml explains. A value overwrites what you have set with kubectl, and null leaves that
# as it is. A pause and a recall are not values, so that no upgrade or rollback undoes them.
board:
  budget: null
  servers_wait: null
  soak: null
  failures: null
  first: null

# Whether nodes may list Nodes. Otherwise they notice neither a failed server, nor a hang after the
# soak, nor a deleted Node, after which you have to run 'kubectl trialboot retry NODE'.
readNodes: true
# Whether nodes may list disruption budgets, to name the one that blocks their drain.
readDisruptionBudgets: true
# Whether nodes may list Longhorn's volumes, replicas and nodes, so that a reboot waits for a replica.
readLonghorn: true

# Whether to run the DaemonSet trialboot-pod in kube-system, with which a drained node tests its pod
# network. Cilium, or any other DaemonSet without hostNetwork except kured, makes it needless.
testPod: true
# The image of busybox in your mirror, in place of Docker Hub's. A pod without its image stops no
# update, but it tests nothing, and Argo CD, Flux and 'helm --wait' may wait for it.
testPodImage: ""

monitoring:
  # With "operator", the chart makes a PrometheusRule and a ScrapeConfig. With "configmap", it makes
  # the ConfigMap trialboot-prometheus, which has prometheus.yml and the rules. "auto" takes the first
  # if the cluster knows both kinds, and "none" makes neither.
  prometheus: auto
  # Where these objects and the dashboard go. Empty means trialboot-system.
  namespace: ""
  # The labels by which your Prometheus selects rules and scrape configurations.
  labels: {}
  # The port of trialboot-metrics.socket on the nodes.
  port: 9477
  # The time between two scrapes.
  interval: 30s
  # Alerts that pause kured while a node or a DaemonSet is down, or Longhorn or Ceph lacks a replica.
  rebootGate: true
  # An alert for a cluster whose nodes all run the same kernel.
  oneKernel: false
  # Where you serve the manual's page of alerts, such as "https://wiki.example.org/alerts.html".
  # If this is empty, the alerts link to the file on the nodes, which does not open from a pager.
  runbookBaseUrl: ""

dashboard:
  # Whether to make the ConfigMap with Grafana's dashboard.
  enabled: true
  # The labels by which Grafana's sidecar finds dashboards.
  labels: {grafana_dashboard: "1"}
