# Encrypts the snapshots for the literal age-recipient of the ConfigMap etcd-backup. The private key is
# key.txt in the Secret etcd-backup-key. List this component after the other components for backups.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
- path: cronjob.yaml
  target: {kind: CronJob, name: etcd-backup}
- path: members.yaml
  target: {kind: StatefulSet|Deployment, annotationSelector: etcdinit-backup-restore}
