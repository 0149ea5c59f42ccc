# Ordered pods require certificates on both ports. The certificate has only the pods' full names.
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
        - --name=$(POD)
        - --data-dir=/data
        - --listen-client-urls=https://0.0.0.0:2379
        - --listen-metrics-urls=http://0.0.0.0:2381
        - --listen-peer-urls=https://0.0.0.0:2380
        - --advertise-client-urls=https://$(POD).etcd.mutual-tls.svc.cluster.local:2379
        - --initial-advertise-peer-urls=https://$(POD).etcd.mutual-tls.svc.cluster.local:2380
        - --initial-cluster=MEMBER-LIST
        - --client-cert-auth
        - --trusted-ca-file=/tls/ca.crt
        - --cert-file=/tls/tls.crt
        - --key-file=/tls/tls.key
        - --peer-client-cert-auth
        - --peer-trusted-ca-file=/tls/ca.crt
        - --peer-cert-file=/tls/tls.crt
        - --peer-key-file=/tls/tls.key
        livenessProbe:
          httpGet: {path: /livez, port: 2381}
          failureThreshold: 4
          timeoutSeconds: 5
        volumeMounts: [{name: tls, mountPath: /tls}]
      volumes: [{name: tls, secret: {secretName: etcd-tls}}]
