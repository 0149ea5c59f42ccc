# This component creates a new cluster from a snapshot on a volume. Create a PVC named etcd-restore that
# contains the snapshot as etcd.db, readable by user 65532. All members must be able to mount the PVC at the
# same time, so it must be ReadOnlyMany or ReadWriteMany unless they run on one node. You can leave this
# component in place afterwards, because members that have data keep it. It also works with ../../named.
# For a snapshot at an HTTP or HTTPS URL, you do not need this component. Set the literal restore-snapshot=URL
# instead.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configMapGenerator:
- name: etcd
  behavior: merge
  literals:
  - restore-snapshot=/restore/etcd.db
patches:
- path: volume.yaml
  target: {kind: StatefulSet|Deployment, labelSelector: app.kubernetes.io/name=etcd}
