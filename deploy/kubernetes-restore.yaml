# A patch for the StatefulSet of kubernetes.yaml, which restores a backup onto empty volumes.
# docs/operating/deployment.md has the steps.
spec:
  replicas: 3
  template:
    spec:
      containers:
        - name: aspen
          env:
            - {name: ASPEN_RESTORE_FROM, value: "s3://backups/aspen"}
            - {name: ASPEN_KEEP_TICKETS, value: "true"}
            - {name: ASPEN_KEY_FILE, value: "/etc/aspen-backup/key"}
            - {name: ASPEN_CREDENTIALS, value: "/etc/aspen-backup/credentials"}
          volumeMounts:
            - {name: backup, mountPath: /etc/aspen-backup, readOnly: true}
      volumes:
        - name: backup
          secret: {secretName: aspen-backup, defaultMode: 0440}
