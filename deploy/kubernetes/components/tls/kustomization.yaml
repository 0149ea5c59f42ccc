# This component enables TLS for peers and clients. It requires a cert-manager Issuer named etcd in the
# namespace, and cert-manager then creates the etcd-tls Secret from the Certificate. Without cert-manager,
# use ../../overlays/secret.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
- certificate.yaml
configMapGenerator:
- name: etcd
  behavior: merge
  files:
  - etcd.yaml
patches:
- path: service.yaml
- path: statefulset.yaml
# If components/heal is listed before this component, mount the certificates in its sidecar.
- target: {kind: StatefulSet, annotationSelector: etcdinit-heal}
  patch: |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata:
      name: etcd
    spec:
      template:
        spec:
          initContainers:
          - name: etcdinit # listed so that it remains the first init container
          - name: promote
            volumeMounts:
            - {name: tls, mountPath: /etc/etcd-tls, readOnly: true}
transformers:
- ../../parameters
