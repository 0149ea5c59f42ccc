# Members use the addresses of their nodes, one member per node. The ports 2379 to 2381 must be
# free there. Cached DNS may still list another member at a node's address, so each pod is identified
# by its own name.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
- patch: |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata:
      name: etcd
      annotations: {etcdinit-hostnetwork: self-name} # for components/recovery
    spec:
      template:
        spec:
          hostNetwork: true
          # Without this, the pod would ask the node's DNS server, which knows no Service.
          dnsPolicy: ClusterFirstWithHostNet
          affinity:
            podAntiAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
              - topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: etcd
          containers:
          - name: etcd
            env: # for the component exec; etcd itself ignores it
            - name: ETCDINIT_SELF_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
# If components/exec came before, there is no init container.
- target: {kind: StatefulSet, name: etcd, annotationSelector: '!etcdinit-exec'}
  patch: |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata:
      name: etcd
    spec:
      template:
        spec:
          initContainers:
          - name: etcdinit
            env:
            - name: ETCDINIT_SELF_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
