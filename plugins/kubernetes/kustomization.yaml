# A component for deploy/kubernetes that discovers the members through the API server instead of DNS.
# Only etcdinit's init container mounts the token. Its image must contain the plugin; see README.md.
# If your Service is not named etcd, or your cluster domain is not cluster.local, edit --discovery below.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
- rbac.yaml
patches:
- target: {kind: StatefulSet, name: etcd}
  patch: |
    - {op: add, path: /spec/template/spec/serviceAccountName, value: etcd}
    - {op: add, path: /spec/template/spec/initContainers/0/args/-, value: '--discovery=exec:kubernetes?service=etcd'}
    - op: add
      path: /spec/template/spec/initContainers/0/volumeMounts/-
      value: {name: token, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
    - op: add
      path: /spec/template/spec/volumes/-
      value:
        name: token
        projected:
          sources:
          - serviceAccountToken: {path: token, expirationSeconds: 3600}
          - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
          - downwardAPI: {items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]}
