# etcd's configuration, which is the same for every member. ../../parameters overwrites the quoted values to
# match your namespace and Service name.
discovery-srv: "etcd.etcd.svc.cluster.local"
initial-cluster-token: "etcd.etcd.svc.cluster.local"
data-dir: /var/lib/etcd/data
listen-peer-urls: http://[::]:2380
listen-client-urls: http://[::]:2379
listen-metrics-urls: http://[::]:2381
auto-compaction-mode: periodic
auto-compaction-retention: 1h
quota-backend-bytes: 2147483648
