# This stands for a client that must not run during a restore.
apiVersion: apps/v1
kind: Deployment
metadata: {name: client}
spec:
  replicas: {{ .Values.clientReplicas }}
  selector:
    matchLabels: {app: client}
  template:
    metadata:
      labels: {app: client}
    spec:
      containers:
      - name: client
        image: localhost/pause:1
        securityContext:
          runAsUser: 65532
          runAsNonRoot: true
          allowPrivilegeEscalation: false
          capabilities: {drop: [ALL]}
          seccompProfile: {type: RuntimeDefault}
