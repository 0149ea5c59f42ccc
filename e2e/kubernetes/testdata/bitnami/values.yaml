# false: the layout of chart 12, with a root password and JWT.
# true: that of chart 8 as Milvus ships it, without authentication. A pod that stops removes its member.
old: false
# false: a parent chart has turned its etcd off.
enabled: true
# If set, the clients' Service is a LoadBalancer of this class.
loadBalancerClass: ""
