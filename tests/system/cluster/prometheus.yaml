# A Prometheus that has only the chart's ConfigMap as its configuration.
apiVersion: v1
kind: ServiceAccount
metadata: {name: prometheus, namespace: trialboot-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: prometheus}
rules: [{apiGroups: [""], resources: [nodes], verbs: [list, watch]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: prometheus}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: prometheus}
subjects: [{kind: ServiceAccount, name: prometheus, namespace: trialboot-system}]
---
apiVersion: v1
kind: Pod
metadata: {name: prometheus, namespace: trialboot-system}
spec:
  serviceAccountName: prometheus
  nodeName: n4
  # The API server, which passes the test's queries on, has no route to the pod network.
  hostNetwork: true
  terminationGracePeriodSeconds: 1
  containers:
    - name: prometheus
      image: 10.0.2.100:5000/prometheus:1
      command: [prometheus, --config.file=/etc/prometheus/prometheus.yml]
      volumeMounts: [{name: config, mountPath: /etc/prometheus}]
  volumes: [{name: config, configMap: {name: trialboot-prometheus}}]
