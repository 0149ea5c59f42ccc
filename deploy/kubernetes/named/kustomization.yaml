# This kustomization runs members with names of your choice, each with its own Deployment and PVC. The names
# come from the DNS records, so you can create the members in any order, and stop and start them individually.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: etcd
resources:
- ../base
- members/alfa
- members/bravo
- members/charlie
configMapGenerator:
- name: etcd
  behavior: merge
  literals:
  - members=3 # must match the number of members under resources
patches:
- patch: |
    $patch: delete
    apiVersion: apps/v1
    kind: StatefulSet
    metadata:
      name: etcd
labels:
- pairs:
    app.kubernetes.io/name: etcd
    app.kubernetes.io/instance: etcd
  includeSelectors: true
transformers:
- ../parameters
