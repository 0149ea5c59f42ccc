{{- if .Values.enabled }}
{{- $name := .Release.Name }}
{{- $domain := printf "%s-headless.%s.svc.cluster.local" $name .Release.Namespace }}
{{- $cluster := list }}
{{- $endpoints := list }}
{{- range until 3 }}
{{- $cluster = append $cluster (printf "%s-%d=http://%s-%d.%s:2380" $name . $name . $domain) }}
{{- $endpoints = append $endpoints (printf "%s-%d.%s:2379" $name . $domain) }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "selector" . | nindent 4 }}
spec:
  replicas: 3
  serviceName: {{ $name }}-headless
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  selector:
    matchLabels: {{- include "selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "selector" . | nindent 8 }}
    spec:
      serviceAccountName: {{ ternary "default" $name .Values.old }}
      securityContext: {fsGroup: 1001}
      containers:
      - name: etcd
        image: localhost/bitnami-layout:{{ ternary "3.5" "3.6" .Values.old }}
        securityContext:
          runAsNonRoot: true
          runAsUser: 1001
          {{- if not .Values.old }}
          runAsGroup: 1001
          {{- end }}
        env:
        - name: MY_POD_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - {name: ETCD_NAME, value: $(MY_POD_NAME)}
        - {name: ETCD_DATA_DIR, value: /bitnami/etcd/data}
        - {name: ETCD_LISTEN_CLIENT_URLS, value: 'http://0.0.0.0:2379'}
        - {name: ETCD_LISTEN_PEER_URLS, value: 'http://0.0.0.0:2380'}
        - name: ETCD_ADVERTISE_CLIENT_URLS
          value: http://$(MY_POD_NAME).{{ $domain }}:2379,http://{{ $name }}.{{ .Release.Namespace }}.svc.cluster.local:2379
        - {name: ETCD_INITIAL_ADVERTISE_PEER_URLS, value: 'http://$(MY_POD_NAME).{{ $domain }}:2380'}
        - {name: ETCD_INITIAL_CLUSTER_TOKEN, value: etcd-cluster-k8s}
        - {name: ETCD_INITIAL_CLUSTER, value: '{{ join "," $cluster }}'}
        - {name: ETCD_CLUSTER_DOMAIN, value: {{ $domain }}}
        {{- if .Values.old }}
        - {name: ETCD_INITIAL_CLUSTER_STATE, value: new}
        - {name: ALLOW_NONE_AUTHENTICATION, value: "yes"}
        - {name: ETCD_QUOTA_BACKEND_BYTES, value: "4294967296"}
        - {name: ETCD_AUTO_COMPACTION_MODE, value: revision}
        - {name: ETCD_AUTO_COMPACTION_RETENTION, value: "1000"}
        - {name: ETCD_HEARTBEAT_INTERVAL, value: "500"}
        - {name: ETCD_ELECTION_TIMEOUT, value: "2500"}
        {{- else }}
        - {name: ETCD_ROOT_PASSWORD_FILE, value: /opt/bitnami/etcd/secrets/etcd-root-password}
        - {name: ETCD_AUTH_TOKEN, value: 'jwt,priv-key=/opt/bitnami/etcd/certs/token/jwt-token.pem,sign-method=RS256,ttl=10m'}
        {{- end }}
        ports:
        - {name: client, containerPort: 2379, protocol: TCP}
        - {name: peer, containerPort: 2380, protocol: TCP}
        livenessProbe:
          {{- if .Values.old }}
          exec: {command: [/usr/local/bin/etcd, --version]}
          {{- else }}
          httpGet: {path: /livez, port: 2379, scheme: HTTP}
          {{- end }}
          initialDelaySeconds: 60
          periodSeconds: 30
          timeoutSeconds: 15
        # A command that our image does not have: the upgrade must remove it.
        readinessProbe:
          exec: {command: [/bin/sh, -c, 'wget -q -O /dev/null http://127.0.0.1:2379/readyz']}
          periodSeconds: 2
          timeoutSeconds: 5
        {{- if .Values.old }}
        lifecycle:
          preStop:
            exec:
              command:
              - /bin/sh
              - -c
              - |
                export ETCDCTL_ENDPOINTS=$(echo {{ join " " $endpoints }} | tr ' ' '\n' | grep -v "^$ETCD_NAME[.]" | tr '\n' , | sed 's/,$//')
                etcdctl member list | grep ", $ETCD_NAME, " | cut -d , -f 1 >$ETCD_DATA_DIR/member_id
                # etcd refuses this for five seconds after a member has connected, and our pods start faster than Bitnami's.
                until etcdctl member remove $(cat $ETCD_DATA_DIR/member_id) >/bitnami/etcd/member_removal.log 2>&1; do sleep 1; done
        {{- end }}
        volumeMounts:
        - {name: data, mountPath: /bitnami/etcd}
        {{- if not .Values.old }}
        - {name: etcd-jwt-token, mountPath: /opt/bitnami/etcd/certs/token/, readOnly: true}
        - {name: etcd-secrets, mountPath: /opt/bitnami/etcd/secrets, readOnly: true}
      volumes:
      - name: etcd-jwt-token
        secret: {secretName: {{ $name }}-jwt-token, defaultMode: 256}
      - name: etcd-secrets
        projected:
          sources:
          - secret: {name: {{ $name }}}
        {{- end }}
  volumeClaimTemplates:
  - metadata:
      name: data
    spec:
      accessModes: [ReadWriteOnce]
      storageClassName: uid-1001
      resources:
        requests: {storage: 8Gi}
{{- end }}
