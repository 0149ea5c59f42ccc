# This policy allows the connections that NETWORK.md lists. Change the two selectors that are marked as yours.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: etcd
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: etcd}
  policyTypes: [Ingress, Egress]
  ingress:
  - from:
    - podSelector:
        matchLabels: {app.kubernetes.io/name: etcd}
    ports:
    - {port: 2379}
    - {port: 2380}
  - from:
    - podSelector:
        matchLabels: {etcd-client: "true"} # your clients
    - podSelector:
        matchLabels: {app.kubernetes.io/name: etcd-backup}
    - podSelector:
        matchLabels: {app.kubernetes.io/name: etcd-defrag}
    ports:
    - {port: 2379}
  - from:
    - namespaceSelector:
        matchLabels: {kubernetes.io/metadata.name: monitoring} # your Prometheus
    ports:
    - {port: 2381}
  egress:
  - to:
    - podSelector:
        matchLabels: {app.kubernetes.io/name: etcd}
    ports:
    - {port: 2379}
    - {port: 2380}
  - ports:
    - {port: 53, protocol: UDP}
    - {port: 53, protocol: TCP}
    - {port: 5353, protocol: UDP} # where OpenShift's DNS pods listen
    - {port: 5353, protocol: TCP}
