# A StatefulSet as people write it without etcdinit: arguments, short names, and a user for etcd only.
apiVersion: v1
kind: Service
metadata:
  name: etcd
spec:
  clusterIP: None
  selector: {app.kubernetes.io/name: etcd}
  ports:
  - {name: client, port: 2379}
  - {name: peer, port: 2380}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: etcd
spec:
  serviceName: etcd
  replicas: 3
  selector:
    matchLabels: {app.kubernetes.io/name: etcd}
  template:
    metadata:
      labels: {app.kubernetes.io/name: etcd}
    spec:
      securityContext: {fsGroup: 1001}
      containers:
      - name: etcd
        image: gcr.io/etcd-development/etcd
        securityContext: {runAsUser: 1001}
        env:
        - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        command: [/usr/local/bin/etcd]
        args:
        - --name=$(POD)
        - --data-dir=/data/etcd
        - --discovery-srv=etcd
        - --initial-cluster-token=own
        - --initial-cluster-state=new
        - --initial-advertise-peer-urls=http://$(POD).etcd:2380
        - --advertise-client-urls=http://$(POD).etcd:2379
        - --listen-peer-urls=http://0.0.0.0:2380
        - --listen-client-urls=http://0.0.0.0:2379
        - --listen-metrics-urls=http://0.0.0.0:8080
        - --auto-compaction-retention=1h
        - --enable-pprof
        resources: {requests: {cpu: 50m}} # without a request, a busy node gives etcd almost no CPU
        readinessProbe:
          httpGet: {path: /readyz, port: 8080}
          periodSeconds: 2
          timeoutSeconds: 5
        volumeMounts:
        - {name: data, mountPath: /data}
  volumeClaimTemplates:
  - metadata:
      name: data
    spec:
      storageClassName: own
      accessModes: [ReadWriteOnce]
      resources:
        requests: {storage: 1Gi}
