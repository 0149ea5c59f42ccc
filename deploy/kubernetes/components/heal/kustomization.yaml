# Replaces a lost volume automatically, and lets a cluster grow (members-5): an empty member whose
# cluster already runs joins as a learner, and replaces the member whose disk is lost. A sidecar makes it
# a voter when it has all data. Needs Kubernetes 1.29. The replacement waits five minutes (the literal
# replace-after, 5m), in which all other members must be healthy, because a volume may be mounted late.
# With components/exec, which comes after this one, there is no sidecar: there etcdinit promotes while
# etcd runs. Works for named, too.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configMapGenerator:
- name: etcd
  behavior: merge
  literals:
  - if-running=replace
images:
- name: ghcr.io/etcdinit/etcdinit
  newTag: v1.15.0
patches:
- path: sidecar.yaml
  target: {kind: StatefulSet|Deployment, labelSelector: app.kubernetes.io/name=etcd}
# components/tls looks for this mark if it comes later.
- target: {kind: StatefulSet|Deployment, labelSelector: app.kubernetes.io/name=etcd}
  patch: |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata:
      name: etcd
      annotations: {etcdinit-heal: sidecar}
# If components/tls came before, the sidecar needs its certificates.
- path: tls.yaml
  target: {kind: StatefulSet, annotationSelector: etcdinit-tls}
