# Ordered pods without probes listen on their own addresses. Each value is a separate word.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: etcd}
spec:
  template:
    spec:
      containers:
      - name: etcd
        image: localhost/debian-layout:3.6
        command:
        - etcd
        - --name
        - $(POD)
        - --data-dir
        - /data
        - --listen-client-urls
        - http://127.0.0.1:2379,http://$(POD_IP):2379
        - --listen-peer-urls
        - http://$(POD_IP):2380
        - --advertise-client-urls
        - http://$(POD).etcd.ordered:2379
        - --initial-advertise-peer-urls
        - http://$(POD).etcd.ordered:2380
        - --initial-cluster
        - MEMBER-LIST
