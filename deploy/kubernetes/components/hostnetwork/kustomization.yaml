# This component runs the pods on the host network, one per node. Ports 2379 to 2381 must be free on the nodes.
# Each pod identifies its member by pod name, because a cached DNS record may still list another member at the
# node's address.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
- patch: |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata:
      name: etcd
      annotations: {etcdinit-hostnetwork: self-name} # components/recovery checks for this annotation
    spec:
      template:
        spec:
          hostNetwork: true
          # Without this policy, the pod would use the node's DNS server, which cannot resolve Services.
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
            env: # used with components/exec; etcd ignores this variable
            - name: ETCDINIT_SELF_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
# Patch the init container, unless components/exec has already removed it.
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
