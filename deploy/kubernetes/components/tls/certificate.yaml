apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: etcd
spec:
  secretName: etcd-tls
  issuerRef:
    name: etcd
  usages: [digital signature, key encipherment, server auth, client auth]
  privateKey:
    algorithm: ECDSA
    rotationPolicy: Always
  # List every member, because etcd checks a peer's address against the names in its certificate, and can match
  # a wildcard only with a reverse DNS lookup. Keep the order of these entries: ../../parameters fills in the
  # namespace and the domain by position.
  dnsNames:
  - etcd-client.etcd.svc
  - etcd-client.etcd.svc.cluster.local
  - etcd-0.etcd.etcd.svc.cluster.local
  - etcd-1.etcd.etcd.svc.cluster.local
  - etcd-2.etcd.etcd.svc.cluster.local
  - etcd-3.etcd.etcd.svc.cluster.local
  - etcd-4.etcd.etcd.svc.cluster.local
  - localhost
  ipAddresses:
  - 127.0.0.1
