# Install as /etc/etcd/etcd.yaml on every machine. Set discovery-srv to your DNS domain, and
# initial-cluster-token to a name for this cluster.
data-dir: /var/lib/etcd/default
listen-peer-urls: http://0.0.0.0:2380
listen-client-urls: http://0.0.0.0:2379
initial-cluster-token: etcd.example.org
discovery-srv: example.org
