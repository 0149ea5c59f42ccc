# This component replaces a member that has lost its volume, and lets the cluster grow (see
# components/members-5). If a pod's volume is empty and the cluster is already running, the pod joins as a
# learner, replacing its old member if there is one. A sidecar promotes the learner once it has caught up.
# Requires Kubernetes 1.29 or later.
# Because a volume may be mounted late, a replacement starts only after all other members have been healthy for
# five minutes. To change that delay, set the replace-after literal (default: 5m).
# If you use components/exec, list it after this component. etcdinit then promotes the member without a sidecar.
# This component also works with ../../named.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configMapGenerator:
- name: etcd
  behavior: merge
  literals:
  - if-running=replace
images:
- name: ghcr.io/etcdinit/etcdinit
  newTag: v1.24.0
patches:
- path: sidecar.yaml
  target: {kind: StatefulSet|Deployment, labelSelector: app.kubernetes.io/name=etcd}
# components/tls checks for this annotation if it is listed after this component.
- target: {kind: StatefulSet|Deployment, labelSelector: app.kubernetes.io/name=etcd}
  patch: |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata:
      name: etcd
      annotations: {etcdinit-heal: sidecar}
# If components/tls is listed before this component, mount the certificates in the sidecar.
- path: tls.yaml
  target: {kind: StatefulSet|Deployment, annotationSelector: etcdinit-tls}
