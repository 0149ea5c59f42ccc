# Recovers a cluster that has lost its quorum from its newest volume. Alone, it is a dry run.
# The literals old-cluster and at-least confirm the recovery. List it last, so that its containers run first.
# Follow "The quorum is lost" in docs/recovery-kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
- path: statefulset.yaml
- path: tls.yaml
  target: {kind: StatefulSet, annotationSelector: etcdinit-tls}
- path: hostnetwork.yaml
  target: {kind: StatefulSet, annotationSelector: etcdinit-hostnetwork}
# The etcd that opens the data must be the members' own.
replacements:
- source: {kind: StatefulSet, name: etcd, fieldPath: 'spec.template.spec.containers.[name=etcd].image'}
  targets:
  - select: {kind: StatefulSet, name: etcd}
    fieldPaths: ['spec.template.spec.initContainers.[name=recovery].image']
- source: {kind: StatefulSet, name: etcd, fieldPath: 'spec.template.spec.containers.[name=etcd].resources'}
  targets:
  - select: {kind: StatefulSet, name: etcd}
    fieldPaths: ['spec.template.spec.initContainers.[name=recovery].resources']
    options: {create: true}
