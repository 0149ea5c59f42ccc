# If the volumes of all members are empty, the cluster starts from the newest snapshot. Members that
# have data keep it. List this component after components/backup or components/backup-volume. All
# members mount the claim of the latter, so that claim must be ReadWriteMany.
# A first start without a snapshot needs the literal allow-empty=true in the ConfigMap etcd-backup.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
- path: members.yaml
  target: {kind: StatefulSet|Deployment, labelSelector: app.kubernetes.io/name=etcd}
- path: volume.yaml
  target: {kind: StatefulSet|Deployment, annotationSelector: etcdinit-backup}
