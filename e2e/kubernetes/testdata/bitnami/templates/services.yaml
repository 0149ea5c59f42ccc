{{- if .Values.enabled }}
{{- range $suffix := list "-headless" "" }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $.Release.Name }}{{ $suffix }}
  labels: {{- include "selector" $ | nindent 4 }}
spec:
  {{- if and $.Values.loadBalancerClass (not $suffix) }}
  type: LoadBalancer
  loadBalancerClass: {{ $.Values.loadBalancerClass }}
  {{- else }}
  type: ClusterIP
  {{- end }}
  {{- if $suffix }}
  clusterIP: None
  publishNotReadyAddresses: true
  {{- end }}
  selector: {{- include "selector" $ | nindent 4 }}
  ports:
  - {name: client, port: 2379, targetPort: client}
  - {name: peer, port: 2380, targetPort: peer}
{{- end }}
{{- end }}
