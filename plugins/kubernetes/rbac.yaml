# The only permission that exec:kubernetes needs: to list the EndpointSlices in its namespace.
# RBAC cannot restrict that list to one Service. This file needs no changes.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: etcd
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: etcdinit-plugin-kubernetes
rules:
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: etcdinit-plugin-kubernetes
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: etcdinit-plugin-kubernetes
subjects:
- kind: ServiceAccount
  name: etcd
