# Alerts about etcdinit: from kube-state-metrics for the manifests and the chart, and from
# node_exporter's textfile collector for hosts (--metrics-file). One alert needs etcd's own
# metrics. For alerts about etcd itself, see
# https://github.com/etcd-io/etcd/tree/main/contrib/mixin.
groups:
- name: etcdinit-kubernetes
  rules:
  - alert: EtcdinitPodWaits
    # Not "running": with a timeout, each run ends, and the next one begins after a pause.
    expr: max by (namespace, pod) (kube_pod_init_container_status_ready{container="etcdinit"}) == 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.namespace }}/{{ $labels.pod }}: etcdinit has been waiting for more than 10 minutes"
      description: "kubectl -n {{ $labels.namespace }} logs {{ $labels.pod }} -c etcdinit says for which member."
  # The sidecar promote exits only for a wrong setting. This metric needs kube-state-metrics 2.20.
  - alert: EtcdinitInitContainerRefuses
    expr: |
      (max by (namespace, pod, container) (kube_pod_init_container_status_last_terminated_exitcode{container=~"etcdinit|promote"}) == 20
      or max by (namespace, pod, container) (kube_pod_init_container_status_last_terminated_exitcode{container=~"etcdinit|promote"}) >= 40 <= 45)
      and max by (namespace, pod, container) (kube_pod_init_container_status_ready{container=~"etcdinit|promote"}) == 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.namespace }}/{{ $labels.pod }}: {{ $labels.container }} exits with {{ $value }}"
      description: "kubectl -n {{ $labels.namespace }} logs {{ $labels.pod }} -c {{ $labels.container }} --previous shows the cause and the fix."
  # Restarts show every kind of failure, with any version of kube-state-metrics.
  - alert: EtcdinitPodFails
    expr: |
      max by (namespace, pod, container) (increase(kube_pod_init_container_status_restarts_total{container=~"etcdinit|promote"}[15m])) >= 2
      and max by (namespace, pod, container) (kube_pod_init_container_status_ready{container=~"etcdinit|promote"}) == 0
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.namespace }}/{{ $labels.pod }}: {{ $labels.container }} fails again and again"
      description: "kubectl -n {{ $labels.namespace }} logs {{ $labels.pod }} -c {{ $labels.container }} --previous says why; 20 and 40 to 45 need a human."
  # The container promote has no probe, so it is ready while it waits. The learner's etcd is not.
  - alert: EtcdinitMemberNotReady
    expr: |
      max by (namespace, pod) (kube_pod_container_status_ready{container="etcd"}) == 0
      and max by (namespace, pod) (kube_pod_init_container_status_ready{container="etcdinit"}) == 1
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.namespace }}/{{ $labels.pod }}: etcdinit is done, but etcd has not been ready for more than 10 minutes"
      description: "If the member is a learner, kubectl -n {{ $labels.namespace }} logs {{ $labels.pod }} -c promote shows why it is not promoted."
  # The threshold suits an hourly schedule. A CronJob that never succeeded counts from its creation.
  - alert: EtcdinitCronJobNoRecentSnapshot
    expr: |
      time() - (
        max by (namespace, cronjob) (kube_cronjob_status_last_successful_time{cronjob=~".*etcd.*-backup"})
        or max by (namespace, cronjob) (kube_cronjob_created{cronjob=~".*etcd.*-backup"})
      ) > 3 * 3600
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.namespace }}/{{ $labels.cronjob }}: no snapshot for {{ $value | humanizeDuration }}"
      description: "kubectl -n {{ $labels.namespace }} describe cronjob {{ $labels.cronjob }} lists the jobs. The log of the last job has the cause."
  # One container per member (the component exec, etcdinit.exec in the chart).
  - alert: EtcdinitPodNotReady
    expr: |
      max by (namespace, pod) (kube_pod_container_status_ready{container="etcd"}) == 0
      unless on (namespace, pod) kube_pod_init_container_status_ready{container="etcdinit"}
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.namespace }}/{{ $labels.pod }}: etcd has not been ready for more than 10 minutes"
      description: "kubectl -n {{ $labels.namespace }} logs {{ $labels.pod }} -c etcd says whether etcdinit waits, and for which member."
  - alert: EtcdinitPodRefuses
    expr: |
      (max by (namespace, pod) (kube_pod_container_status_last_terminated_exitcode{container="etcd"}) == 20
      or max by (namespace, pod) (kube_pod_container_status_last_terminated_exitcode{container="etcd"}) >= 40 <= 45)
      and max by (namespace, pod) (kube_pod_container_status_ready{container="etcd"}) == 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.namespace }}/{{ $labels.pod }}: etcdinit exits with {{ $value }}"
      description: "kubectl -n {{ $labels.namespace }} get pod {{ $labels.pod }} -o jsonpath='{.status.containerStatuses[?(@.name==\"etcd\")].lastState.terminated.message}' says what to do."
- name: etcdinit-host
  rules:
  - alert: EtcdinitWaits
    expr: max by (instance) (etcdinit_running == 1 or etcdinit_exit_status >= 30 < 40) > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }}: etcdinit has been waiting for more than 10 minutes"
      description: "journalctl -u etcd -u etcdinit says for which member."
  - alert: EtcdinitRefuses
    expr: etcdinit_exit_status == 20 or etcdinit_exit_status >= 40 <= 45
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }}: etcdinit exits with {{ $value }} ({{ $labels.reason }})"
      description: "A human must act: journalctl -u etcd -u etcdinit has the commands."
  - alert: EtcdinitDiskLossRisk
    expr: etcdinit_forecast_risk == 1
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }}: a loss of disks could split the cluster or block its restore ({{ $labels.risk }})"
      description: "The warning at etcd's last start has the fix, and so has etcdinit verify. The next restart updates the metric."
  - alert: EtcdinitCertificateExpires
    expr: etcdinit_certificate_expiry_time_seconds - time() < 14 * 24 * 3600
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }}: {{ $labels.file }} has expired or expires within 14 days"
      description: "Renew it. The metric shows the file as it was at etcd's last start."
  # The threshold suits the hourly etcdinit-snapshot.timer. The time is 0 if every run has failed.
  - alert: EtcdinitNoRecentSnapshot
    expr: time() - max by (instance) (etcdinit_snapshot_last_success_timestamp_seconds) > 3 * 3600
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }}: no recent snapshot"
      description: "journalctl -u etcdinit-snapshot has the cause. If it has no recent run, check systemctl status etcdinit-snapshot.timer."
  - alert: EtcdinitSnapshotNotRestorable
    expr: min by (instance) (etcdinit_snapshot_restorable) == 0
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.instance }}: snapshots are saved, but a restore may not yield this cluster's data"
      description: "journalctl -u etcdinit-snapshot has the cause."
  # A backup that never ran has no time that could grow old. Remove this alert if another tool takes your snapshots.
  - alert: EtcdinitNoSnapshot
    expr: max by (instance) (etcdinit_member) unless on (instance) etcdinit_snapshot_last_success_timestamp_seconds
    for: 3h
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }}: this member has never reported a snapshot"
      description: "Check that etcdinit-snapshot.service has succeeded, and that node_exporter reads /var/lib/etcdinit/snapshot.prom."
# From etcd's own metrics, on hosts and on Kubernetes. It needs etcd 3.6: an older learner that starts from a
# snapshot or a copy reports 0.
- name: etcdinit-etcd
  rules:
  - alert: EtcdinitLearnerStuck
    expr: etcd_server_is_learner == 1
    for: 30m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }}: etcd has been a learner for more than 30 minutes"
      description: "A learner has no vote and blocks the next replacement. The log of etcd, etcdinit-promote or the container promote shows why it waits."
