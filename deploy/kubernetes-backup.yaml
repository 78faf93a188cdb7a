# Hourly backups of the cluster of kubernetes.yaml. docs/operating/deployment.md has the steps.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: aspen-backup
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {app: aspen-backup}
  template:
    metadata:
      labels: {app: aspen-backup}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 10001
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: backup
          image: aspen:0.5.0
          args:
            - backup
            - s3://backups/aspen
            - --every=1h
            - --keep=48
            - --keep-daily=14
            - --keep-monthly=12
            - --key-file=/etc/aspen-backup/key
            - --credentials=/etc/aspen-backup/credentials
          env:
            - {name: ASPEN_TICKET, value: "@/etc/aspen-backup/ticket"}
          resources:
            requests: {cpu: 250m, memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: backup, mountPath: /etc/aspen-backup, readOnly: true}
      volumes:
        - name: backup
          secret: {secretName: aspen-backup, defaultMode: 0440}
