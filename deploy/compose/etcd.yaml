# The etcd configuration file, shared by all members. etcdinit adds each member's name and URLs.
data-dir: /var/lib/etcd/data
listen-peer-urls: http://0.0.0.0:2380
listen-client-urls: http://0.0.0.0:2379
initial-cluster-token: compose.example.org
discovery-srv: example.org
