apiVersion: batch/v1
kind: CronJob
metadata:
  name: etcd-backup
spec:
  jobTemplate:
    spec:
      template:
        spec:
          containers:
          - name: save
            volumeMounts:
            - {name: backup, mountPath: /backup}
          volumes:
          - name: backup
            persistentVolumeClaim: {claimName: etcd-backup}
