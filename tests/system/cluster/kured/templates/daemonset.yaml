apiVersion: apps/v1
kind: DaemonSet
metadata: {name: kured}
spec:
  selector: {matchLabels: {app: kured}}
  template:
    metadata: {labels: {app: kured}}
    spec:
      hostPID: true
      terminationGracePeriodSeconds: 1
      initContainers:
        {{- range .Values.initContainers }}
        - {{ print "10.0.2.100:5000/" .image | set . "image" | toJson }}
        {{- end }}
      containers: [{name: kured, image: "10.0.2.100:5000/pause:1"}]
