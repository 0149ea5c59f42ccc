# etcd runs as root, with its flags in args and a separate log directory. The liveness probe would end a wait.
apiVersion: v1
kind: Service
metadata: {name: etcd}
spec: {publishNotReadyAddresses: true}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: etcd}
spec:
  podManagementPolicy: Parallel
  template:
    spec:
      containers:
      - name: etcd
        image: localhost/debian-layout:3.5
        command:
        - /usr/local/bin/etcd
        args:
        - --name=$(POD)
        - --data-dir=/data
        - --wal-dir=/data/wal
        - --listen-client-urls=http://0.0.0.0:2379
        - --listen-metrics-urls=http://0.0.0.0:2381
        - --listen-peer-urls=http://0.0.0.0:2380
        - --advertise-client-urls=http://$(POD).etcd:2379
        - --initial-advertise-peer-urls=http://$(POD).etcd:2380
        - --initial-cluster=MEMBER-LIST
        - --initial-cluster-state=new
        livenessProbe:
          httpGet: {path: /livez, port: 2381}
          failureThreshold: 4
          timeoutSeconds: 5
        readinessProbe:
          httpGet: {path: /readyz, port: 2381}
          timeoutSeconds: 5
