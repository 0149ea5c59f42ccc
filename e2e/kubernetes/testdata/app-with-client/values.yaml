clientReplicas: 1
etcd:
  allowInsecure: true
  readinessInitialDelaySeconds: 0
  minReadySeconds: 0
  backup:
    enabled: true
    existingClaim: backups
    restore: false
  etcdinit:
    ifRunning: replace
    replaceAfter: 5s
    restoreSnapshot: ""
