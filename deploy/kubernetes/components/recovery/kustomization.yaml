# This component recovers a cluster that has lost its quorum, using the surviving volume with the most recent
# data. It performs only a dry run until you confirm the recovery with the old-cluster and at-least literals.
# List this component last, so that its containers run first. "kubectl etcdinit recover" does not need this
# component. To use the component instead, follow "Without the plugin" in docs/recovery-kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
- path: statefulset.yaml
- path: tls.yaml
  target: {kind: StatefulSet, annotationSelector: etcdinit-tls}
- path: hostnetwork.yaml
  target: {kind: StatefulSet, annotationSelector: etcdinit-hostnetwork}
# Use the members' etcd image, so that the same etcd version opens the data.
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
