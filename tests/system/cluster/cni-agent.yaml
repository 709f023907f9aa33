# A stand-in for the agent of a CNI. It has the name of kube-router, whose plugin the nodes use.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: router, namespace: kube-system}
spec:
  selector: {matchLabels: {app: router}}
  template:
    metadata: {labels: {app: router}}
    spec:
      hostNetwork: true
      tolerations: [{operator: Exists}]
      containers:
        - name: kube-router
          image: 10.0.2.100:5000/kube-router:1
          volumeMounts: [{name: faults, mountPath: /faults, readOnly: true}]
      volumes: [{name: faults, hostPath: {path: /run/played/faults}}]
