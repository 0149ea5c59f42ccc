# Saves a snapshot every hour to the claim etcd-backup, which you create with a directory etcd that
# group 65532 can write to. List this component instead of components/backup, with location=/backup/etcd/.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components:
- ../backup
patches:
- path: cronjob.yaml
# components/backup-restore looks for this annotation.
- target: {kind: StatefulSet|Deployment, labelSelector: app.kubernetes.io/name=etcd}
  patch: |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata:
      name: etcd
      annotations: {etcdinit-backup: volume}
