# Each member advertises only its pod's name. etcd has another user than etcdinit's image.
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
      securityContext: {fsGroup: 1001}
      containers:
      - name: etcd
        image: localhost/debian-layout:3.5
        securityContext: {runAsUser: 1001}
        command:
        - etcd
        - --name=$(POD)
        - --data-dir=/data/etcd
        - --listen-client-urls=http://0.0.0.0:2379
        - --listen-peer-urls=http://0.0.0.0:2380
        - --advertise-client-urls=http://$(POD):2379
        - --initial-advertise-peer-urls=http://$(POD):2380
        - --initial-cluster=MEMBER-LIST
        readinessProbe:
          httpGet: {path: /readyz, port: 2379}
          timeoutSeconds: 5
