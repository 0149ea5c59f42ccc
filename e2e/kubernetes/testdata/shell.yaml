# A cluster that runs without etcdinit: a shell wrapper, a static list of short names, a pod for
# Pod Security "restricted" under a quota, and a volume at /var/run/etcd in an image where /var/run is a link.
apiVersion: v1
kind: ResourceQuota
metadata:
  name: memory
spec:
  hard: {requests.memory: 8Gi, limits.memory: 8Gi}
---
apiVersion: v1
kind: Service
metadata:
  name: etcd
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: etcd}
  ports:
  - {name: client, port: 2379, protocol: TCP}
  - {name: peer, port: 2380, protocol: TCP}
---
apiVersion: v1
kind: Service
metadata:
  name: etcd-client
spec:
  selector: {app.kubernetes.io/name: etcd}
  ports:
  - {name: client, port: 2379}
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
      labels: {app.kubernetes.io/name: etcd, app.kubernetes.io/instance: etcd}
    spec:
      securityContext: {fsGroup: 1001}
      containers:
      - name: etcd
        image: localhost/debian-layout:3.6
        securityContext:
          runAsUser: 1001
          runAsNonRoot: true
          allowPrivilegeEscalation: false
          capabilities: {drop: [ALL]}
          seccompProfile: {type: RuntimeDefault}
        resources:
          requests: {cpu: 50m, memory: 128Mi}
          limits: {memory: 512Mi}
        command:
        - /bin/sh
        - -c
        - >-
          exec etcd --name=$HOSTNAME --data-dir=/var/run/etcd/etcd --initial-cluster-token=running
          --initial-cluster=etcd-0=http://etcd-0.etcd:2380,etcd-1=http://etcd-1.etcd:2380,etcd-2=http://etcd-2.etcd:2380
          --initial-advertise-peer-urls=http://$HOSTNAME.etcd:2380 --advertise-client-urls=http://$HOSTNAME.etcd:2379
          --listen-peer-urls=http://0.0.0.0:2380 --listen-client-urls=http://0.0.0.0:2379
          --listen-metrics-urls=http://0.0.0.0:8080
        readinessProbe:
          httpGet: {path: /readyz, port: 8080}
          periodSeconds: 2
          timeoutSeconds: 5
        volumeMounts:
        - {name: data, mountPath: /var/run/etcd}
  volumeClaimTemplates:
  - metadata:
      name: data
    spec:
      storageClassName: own
      accessModes: [ReadWriteOnce]
      resources:
        requests: {storage: 1Gi}
