{{- $domain := printf "etcd.%s.svc.cluster.local" .Release.Namespace }}
apiVersion: v1
kind: Service
metadata:
  name: etcd
  namespace: {{ .Release.Namespace }}
spec:
  clusterIP: None
  selector: {app.kubernetes.io/name: etcd}
  ports: [{name: client, port: 2379}, {name: peer, port: 2380}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: etcd
  namespace: {{ .Release.Namespace }}
spec:
  serviceName: etcd
  replicas: 3
  selector:
    matchLabels: {app.kubernetes.io/name: etcd}
  template:
    metadata:
      labels: {app.kubernetes.io/name: etcd}
    spec:
      securityContext: {fsGroup: 1000}
      containers:
      - name: etcd
        image: {{ required "image is missing" .Values.image }}
        securityContext: {runAsUser: 1000, runAsGroup: 1000}
        env:
        - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        command:
        - etcd
        - --name=$(POD)
        - --data-dir=/data/etcd
        - --listen-client-urls=http://0.0.0.0:2379
        - --listen-peer-urls=http://0.0.0.0:2380
        - --advertise-client-urls=http://$(POD).{{ $domain }}:2379
        - --initial-advertise-peer-urls=http://$(POD).{{ $domain }}:2380
        - --initial-cluster={{ range until 3 }}{{ if . }},{{ end }}etcd-{{ . }}=http://etcd-{{ . }}.{{ $domain }}:2380{{ end }}
        resources: {requests: {cpu: 50m}}
        volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec:
      storageClassName: own
      accessModes: [ReadWriteOnce]
      resources:
        requests: {storage: 1Gi}
