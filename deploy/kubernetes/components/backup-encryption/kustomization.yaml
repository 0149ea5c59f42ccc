# This component encrypts snapshots. Set the age-recipient literal of the etcd-backup ConfigMap to your age
# public key, and store the private key as key.txt in the etcd-backup-key Secret. List this component after the
# other backup components.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
- path: cronjob.yaml
  target: {kind: CronJob, name: etcd-backup}
- path: members.yaml
  target: {kind: StatefulSet|Deployment, annotationSelector: etcdinit-backup-restore}
