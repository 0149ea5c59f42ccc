{{- include "etcd.prepare" . }}
{{- /*
Creates the directory for snapshots, only at the installation and at the upgrade that first names it.
A directory that is missing later means a wrong volume. The image has no mkdir, but the kubelet creates a subPath.
*/}}
{{- with $path := include "etcd.backupClaimPath" . }}
{{- $known := lookup "v1" "ConfigMap" $.Release.Namespace (include "etcd.fullname" $) | dig "data" "backup-directory" "" }}
{{- if or $.Release.IsInstall (ne $known $path) }}
{{ include "etcd.hook" (list $ "backup-dir" "pre-install,pre-upgrade") }}
    spec:
      restartPolicy: Never
      {{- include "etcd.podSettings" $ | nindent 6 }}
      containers:
      - {{ include "etcd.jobContainer" (list $ "backup-dir") | indent 8 | trim }}
        args: [version]
        volumeMounts:
        - {name: backup, mountPath: /backup, subPath: {{ include "etcd.backupDirectory" $ | quote -}} }
      volumes:
      - name: backup
        persistentVolumeClaim: {claimName: {{ $.Values.backup.existingClaim | quote -}} }
{{- end }}
{{- end }}
