# A pod that stays on a drained node, so that trialboot can test the pod network there.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: trialboot-pod, namespace: kube-system}
spec:
  selector: {matchLabels: {app: trialboot-pod}}
  template:
    metadata: {labels: {app: trialboot-pod}}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 1
      tolerations: [{operator: Exists}]
      containers:
        - name: wait
          image: busybox:1.37.0
          command: [sleep, infinity]  # not the image 'pause': pings know a pod by its other programs
          resources: {requests: {cpu: 1m, memory: 1Mi}}
