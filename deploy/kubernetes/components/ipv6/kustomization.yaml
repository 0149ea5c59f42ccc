# Use this component if your pods have only IPv6 addresses.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configMapGenerator:
- name: etcd
  behavior: merge
  files:
  - etcd.yaml
patches:
- target: {kind: Service, name: etcd.*}
  patch: |
    - {op: add, path: /spec/ipFamilyPolicy, value: SingleStack}
    - {op: add, path: /spec/ipFamilies, value: [IPv6]}
transformers:
- ../../parameters
