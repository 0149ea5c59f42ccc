# kubernetes/example.yaml before the steps of docs/add-to-statefulset.md. The test fills in ETCD-IMAGE.
apiVersion: v1
kind: Service
metadata: {name: etcd}
spec:
  selector: {app.kubernetes.io/name: etcd}
  ports:
  - {name: peer, port: 2380}
  - {name: etcd-client-ssl, port: 2379}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: etcd}
spec:
  serviceName: etcd
  replicas: 3
  selector:
    matchLabels: {app.kubernetes.io/name: etcd}
  template:
    metadata:
      labels: {app.kubernetes.io/name: etcd}
    spec:
      enableServiceLinks: false
      securityContext: {fsGroup: 65532}
      containers:
      - name: etcd
        image: ETCD-IMAGE
        args:
        - --data-dir=/data/etcd
        - --listen-peer-urls=https://0.0.0.0:2380
        - --listen-client-urls=https://0.0.0.0:2379
        - --listen-metrics-urls=http://0.0.0.0:2381
        - --cert-file=/etc/etcd-tls/tls.crt
        - --key-file=/etc/etcd-tls/tls.key
        - --trusted-ca-file=/etc/etcd-tls/ca.crt
        - --client-cert-auth
        - --peer-cert-file=/etc/etcd-tls/tls.crt
        - --peer-key-file=/etc/etcd-tls/tls.key
        - --peer-trusted-ca-file=/etc/etcd-tls/ca.crt
        - --peer-client-cert-auth
        - --peer-cert-allowed-cn=etcd
        env:
        - {name: ETCDCTL_ENDPOINTS, value: "https://localhost:2379"}
        - {name: ETCDCTL_CACERT, value: /etc/etcd-tls/ca.crt}
        - {name: ETCDCTL_CERT, value: /etc/etcd-tls/tls.crt}
        - {name: ETCDCTL_KEY, value: /etc/etcd-tls/tls.key}
        securityContext:
          runAsUser: 65532
          runAsNonRoot: true
          allowPrivilegeEscalation: false
          capabilities: {drop: [ALL]}
          seccompProfile: {type: RuntimeDefault}
        resources:
          requests: {cpu: 100m, memory: 256Mi}
        volumeMounts:
        - {name: data, mountPath: /data}
        - {name: tls, mountPath: /etc/etcd-tls, readOnly: true}
      volumes:
      - {name: tls, secret: {secretName: etcd-tls, defaultMode: 0440}}
  volumeClaimTemplates:
  - metadata: {name: data}
    spec:
      accessModes: [ReadWriteOnce]
      resources:
        requests: {storage: 8Gi}
