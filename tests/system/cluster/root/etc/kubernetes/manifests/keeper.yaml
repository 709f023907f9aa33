apiVersion: v1
kind: Pod
metadata: {name: keeper, namespace: kube-system}
spec:
  hostNetwork: true
  terminationGracePeriodSeconds: 1
  containers:
    - name: keeper
      image: 10.0.2.100:5000/busybox:1
      command: [busybox, sleep, inf]
