{{- include "etcd.prepare" . }}
{{- /*
Creates the directory for snapshots, only at the installation and at the upgrade that first names it.
A directory that is missing later means a wrong volume. The pods' own user creates it, because fsGroup may not apply.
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
        args:
        - snapshot
        - init
        - {{ include "etcd.backupLocation" $ | quote }}
        {{- if not $.Values.backup.enabled }}
        - --no-write-test
        {{- end }}
        volumeMounts:
        - {name: backup, mountPath: /backup}
      volumes:
      - name: backup
        persistentVolumeClaim: {claimName: {{ $.Values.backup.existingClaim | quote -}} }
{{- end }}
{{- end }}
