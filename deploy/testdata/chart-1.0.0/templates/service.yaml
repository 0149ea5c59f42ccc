# Publishes the SRV records, one for each member.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "etcd.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "etcd.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # Members must find each other before any of them is ready.
  publishNotReadyAddresses: true
  {{- with .Values.ipFamily }}
  ipFamilyPolicy: SingleStack
  ipFamilies: [{{ . }}]
  {{- end }}
  selector: {{- include "etcd.selectorLabels" . | nindent 4 }}
  ports:
  - name: etcd-client{{ include "etcd.portSuffix" . }}
    port: 2379
  - name: etcd-server{{ include "etcd.portSuffix" . }}
    port: 2380
---
# For clients; only ready members.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "etcd.fullname" . }}-client
  namespace: {{ .Release.Namespace }}
  labels: {{- include "etcd.labels" . | nindent 4 }}
spec:
  {{- with .Values.ipFamily }}
  ipFamilyPolicy: SingleStack
  ipFamilies: [{{ . }}]
  {{- end }}
  selector: {{- include "etcd.selectorLabels" . | nindent 4 }}
  ports:
  - name: etcd-client
    port: 2379
