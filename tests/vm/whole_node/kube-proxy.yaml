# kube-proxy for the virtual machine. It has a kernel of its own, so all settings are defaults.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: kube-proxy-machine, namespace: kube-system}
spec:
  selector: {matchLabels: {k8s-app: kube-proxy-machine}}
  template:
    metadata: {labels: {k8s-app: kube-proxy-machine}}
    spec:
      nodeSelector: {kubernetes.io/hostname: n5}
      hostNetwork: true
      priorityClassName: system-node-critical
      serviceAccountName: kube-proxy
      tolerations: [{operator: Exists}]
      containers:
        - name: kube-proxy
          image: 10.0.2.100:5000/kube-proxy:1
          command:
            - kube-proxy
            - --kubeconfig=/var/lib/kube-proxy/kubeconfig
            - --cluster-cidr=10.244.0.0/16
          securityContext: {privileged: true}
          volumeMounts: [{name: config, mountPath: /var/lib/kube-proxy}]
      volumes: [{name: config, configMap: {name: kube-proxy}}]
