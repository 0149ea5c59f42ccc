apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- ../../member
nameSuffix: -charlie
labels:
- pairs:
    etcd-member: charlie
  includeSelectors: true
patches:
- target: {kind: Deployment}
  patch: |
    - {op: add, path: /spec/template/spec/hostname, value: charlie}
images:
- name: ghcr.io/etcdinit/etcdinit
  newTag: v1.24.0
- name: gcr.io/etcd-development/etcd
  newTag: v3.6.18
