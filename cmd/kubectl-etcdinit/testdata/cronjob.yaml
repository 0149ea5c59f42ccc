metadata: {name: etcd-backup, uid: uid-backup}
spec:
  schedule: "@hourly"
  jobTemplate:
    spec:
      template:
        spec:
          containers:
          - name: save
            image: example.org/etcdinit:v1.16.0
            args: [snapshot, save, /backup/, --keep=24, --age-identity-file, /key/key.txt, "--user=root:hunter2"]
            env:
            - {name: AWS_SECRET_ACCESS_KEY, value: hunter2}
            - {name: ETCDINIT_ENDPOINTS, value: "http://etcd-0:2379"}
            - {name: TMPDIR, value: /tmp}
            securityContext: {runAsUser: 1000, privileged: true}
            volumeMounts: [{name: backup, mountPath: /backup}, {name: key, mountPath: /key}, {name: tmp, mountPath: /tmp}]
          volumes:
          - {name: backup, persistentVolumeClaim: {claimName: backup}}
          - {name: key, secret: {secretName: key}}
          - {name: tmp, emptyDir: {}}
