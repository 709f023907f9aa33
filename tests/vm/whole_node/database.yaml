# The whole node's only application with a volume. Its first pod writes its own name there, and
# every pod prints what it finds.
apiVersion: v1
kind: PersistentVolume
metadata: {name: database}
spec:
  capacity: {storage: 32Mi}
  accessModes: [ReadWriteOnce]
  iscsi: {targetPortal: "10.0.2.100:3260", iqn: "iqn.2000-01.com.example:database", lun: 1, fsType: ext4}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: database, namespace: default}
spec:
  volumeName: database
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 32Mi}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: database, namespace: default}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: database}}
  template:
    metadata: {labels: {app: database}}
    spec:
      nodeSelector: {kubernetes.io/hostname: n5}
      terminationGracePeriodSeconds: 1
      containers:
        - name: database
          image: 10.0.2.100:5000/busybox:1
          command: [busybox, sh, -ec]
          args:
            - |
              [ -e /data/author ] || echo "$HOSTNAME" > /data/author
              busybox sync /data/author /data
              busybox cat /data/author
              exec busybox sleep inf
          volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: database}}]
