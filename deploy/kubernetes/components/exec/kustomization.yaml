# One container per member: etcdinit prepares the volume and becomes etcd. This saves about a second,
# which the kubelet needs to start a container after an init container. It needs an image with both
# programs (README.md). List it after the other components, because it removes the init container. If
# your own component, or a plugin's, changes the init container, change the container etcd instead.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
images:
- name: gcr.io/etcd-development/etcd
  newName: etcdinit-etcd
patches:
- path: statefulset.yaml
# The settings that components/backup-restore gave to the init container.
- path: backup-restore.yaml
  target: {kind: StatefulSet, annotationSelector: etcdinit-backup-restore}
- path: backup-key.yaml
  target: {kind: StatefulSet, annotationSelector: etcdinit-backup-key}
