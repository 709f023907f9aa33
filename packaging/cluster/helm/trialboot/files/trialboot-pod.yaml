# A pod that stays on a drained node, so that trialboot can test the pod network there.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: trialboot-pod, namespace: kube-system}
spec:
  selector: {matchLabels: {app: trialboot-pod}}
  # A node that is down, or cannot pull the image, would stop an update of one pod at a time.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 100%}}
  template:
    metadata: {labels: {app: trialboot-pod}}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 1
      nodeSelector: {kubernetes.io/os: linux}
      tolerations: [{operator: Exists}]
      # With both contexts, the pod meets the Pod Security Standard 'restricted'.
      securityContext:
        runAsNonRoot: true
        runAsUser: 65534
        runAsGroup: 65534
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: wait
          image: busybox:1.37.0
          # Not the image 'pause': pings know a pod by its other programs.
          command: [busybox, sleep, infinity]
          resources: {requests: {cpu: 1m, memory: 1Mi}}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            readOnlyRootFilesystem: true
