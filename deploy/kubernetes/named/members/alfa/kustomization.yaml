apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- ../../member
nameSuffix: -alfa
labels:
- pairs:
    etcd-member: alfa
  includeSelectors: true
patches:
- target: {kind: Deployment}
  patch: |
    - {op: add, path: /spec/template/spec/hostname, value: alfa}
images:
- name: ghcr.io/etcdinit/etcdinit
  newTag: v1.24.0
- name: gcr.io/etcd-development/etcd
  newTag: v3.6.18
