apiVersion: v1
kind: Secret
metadata: { name: store-minio }
stringData: { rootUser: minio-root, rootPassword: minio-password }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: store-minio }
spec:
  replicas: 4
  serviceName: store-minio-svc
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: minio, release: store }
  template:
    metadata:
      labels: { app: minio, release: store }
    spec:
      containers:
        - name: minio
          image: {{ .Values.image.repository }}:{{ .Values.image.tag }}
          command: [/bin/sh, -c, "minio server http://store-minio-{0...3}.store-minio-svc.old.svc/export"]
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: { name: export }
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 500Gi }
