# etcd's settings, from the Ansible role etcdinit. To change them, name your own copy in etcdinit_config.
data-dir: /var/lib/etcd/default
listen-peer-urls: https://0.0.0.0:2380
listen-client-urls: https://0.0.0.0:2379
initial-cluster-token: etcd.example.org
discovery-srv: example.org
peer-transport-security:
  cert-file: /etc/etcd/tls/tls.crt
  key-file: /etc/etcd/tls/tls.key
  trusted-ca-file: /etc/etcd/tls/ca.crt
  client-cert-auth: true
  allowed-cn: [etcd]
client-transport-security:
  cert-file: /etc/etcd/tls/tls.crt
  key-file: /etc/etcd/tls/tls.key
  trusted-ca-file: /etc/etcd/tls/ca.crt
  client-cert-auth: true
auth-token: jwt,priv-key=/etc/etcd/tls/jwt.key,sign-method=ES256,ttl=10m
auto-compaction-mode: periodic
auto-compaction-retention: 1h
