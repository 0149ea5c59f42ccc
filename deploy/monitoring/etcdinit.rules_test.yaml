# promtool test rules deploy/monitoring/etcdinit.rules_test.yaml
rule_files: [etcdinit.rules.yaml]
evaluation_interval: 1m
tests:
- name: an init container that waits for 10 minutes, and one that is done
  interval: 1m
  input_series:
  - {series: 'kube_pod_init_container_status_ready{namespace="etcd",pod="etcd-0",container="etcdinit"}', values: 0x20}
  - {series: 'kube_pod_init_container_status_ready{namespace="etcd",pod="etcd-1",container="etcdinit"}', values: 0x3 1x17}
  alert_rule_test:
  - {alertname: EtcdinitPodWaits, eval_time: 9m, exp_alerts: []}
  - alertname: EtcdinitPodWaits
    eval_time: 11m
    exp_alerts:
    - exp_labels: {severity: warning, namespace: etcd, pod: etcd-0}
      exp_annotations:
        summary: "etcd/etcd-0: etcdinit has been waiting for more than 10 minutes"
        description: "kubectl -n etcd logs etcd-0 -c etcdinit says for which member."
- name: an init container that fails again and again, and one that restarted once
  interval: 1m
  input_series:
  - {series: 'kube_pod_init_container_status_restarts_total{namespace="etcd",pod="etcd-0",container="etcdinit"}', values: 0 1 2 3 4 5x10}
  - {series: 'kube_pod_init_container_status_ready{namespace="etcd",pod="etcd-0",container="etcdinit"}', values: 0x15}
  - {series: 'kube_pod_init_container_status_restarts_total{namespace="etcd",pod="etcd-1",container="etcdinit"}', values: 0 1 1x13}
  - {series: 'kube_pod_init_container_status_ready{namespace="etcd",pod="etcd-1",container="etcdinit"}', values: 0x15}
  - {series: 'kube_pod_init_container_status_restarts_total{namespace="etcd",pod="etcd-2",container="promote"}', values: 0 1 2 3 4 5x10}
  - {series: 'kube_pod_init_container_status_ready{namespace="etcd",pod="etcd-2",container="promote"}', values: 0x15}
  - {series: 'kube_pod_init_container_status_ready{namespace="etcd",pod="etcd-2",container="etcdinit"}', values: 1x15}
  alert_rule_test:
  - alertname: EtcdinitPodFails
    eval_time: 6m
    exp_alerts:
    - exp_labels: {severity: critical, namespace: etcd, pod: etcd-0, container: etcdinit}
      exp_annotations:
        summary: "etcd/etcd-0: etcdinit fails again and again"
        description: "kubectl -n etcd logs etcd-0 -c etcdinit --previous says why; 20 and 40 to 45 need a human."
    - exp_labels: {severity: critical, namespace: etcd, pod: etcd-2, container: promote}
      exp_annotations:
        summary: "etcd/etcd-2: promote fails again and again"
        description: "kubectl -n etcd logs etcd-2 -c promote --previous says why; 20 and 40 to 45 need a human."
- name: init containers with 42, with 34, and one that was refused and then repaired
  interval: 1m
  input_series:
  - {series: 'kube_pod_init_container_status_last_terminated_exitcode{namespace="etcd",pod="etcd-0",container="etcdinit"}', values: 42x10}
  - {series: 'kube_pod_init_container_status_last_terminated_exitcode{namespace="etcd",pod="etcd-1",container="etcdinit"}', values: 34x10}
  - {series: 'kube_pod_init_container_status_last_terminated_exitcode{namespace="etcd",pod="etcd-2",container="etcdinit"}', values: 20x10}
  - {series: 'kube_pod_init_container_status_ready{namespace="etcd",pod="etcd-0",container="etcdinit"}', values: 0x10}
  - {series: 'kube_pod_init_container_status_ready{namespace="etcd",pod="etcd-1",container="etcdinit"}', values: 0x10}
  - {series: 'kube_pod_init_container_status_ready{namespace="etcd",pod="etcd-2",container="etcdinit"}', values: 0x2 1x8}
  alert_rule_test:
  - alertname: EtcdinitInitContainerRefuses
    eval_time: 5m
    exp_alerts:
    - exp_labels: {severity: critical, namespace: etcd, pod: etcd-0, container: etcdinit}
      exp_annotations:
        summary: "etcd/etcd-0: etcdinit exits with 42"
        description: "kubectl -n etcd logs etcd-0 -c etcdinit --previous shows the cause and the fix."
- name: one container, 42 and 30
  interval: 1m
  input_series:
  - {series: 'kube_pod_container_status_last_terminated_exitcode{namespace="etcd",pod="etcd-0",container="etcd"}', values: 42x10}
  - {series: 'kube_pod_container_status_last_terminated_exitcode{namespace="etcd",pod="etcd-1",container="etcd"}', values: 30x10}
  - {series: 'kube_pod_container_status_last_terminated_exitcode{namespace="etcd",pod="etcd-2",container="etcd"}', values: 137x10}
  - {series: 'kube_pod_container_status_ready{namespace="etcd",pod="etcd-0",container="etcd"}', values: 0x10}
  alert_rule_test:
  - alertname: EtcdinitPodRefuses
    eval_time: 5m
    exp_alerts:
    - exp_labels: {severity: critical, namespace: etcd, pod: etcd-0}
      exp_annotations:
        summary: "etcd/etcd-0: etcdinit exits with 42"
        description: "kubectl -n etcd get pod etcd-0 -o jsonpath='{.status.containerStatuses[?(@.name==\"etcd\")].lastState.terminated.message}' says what to do."
- name: one container that waits, and a pod whose init container has its own alert
  interval: 1m
  input_series:
  - {series: 'kube_pod_container_status_ready{namespace="etcd",pod="etcd-0",container="etcd"}', values: 0x20}
  - {series: 'kube_pod_container_status_ready{namespace="etcd",pod="etcd-1",container="etcd"}', values: 0x20}
  - {series: 'kube_pod_init_container_status_ready{namespace="etcd",pod="etcd-1",container="etcdinit"}', values: 0x20}
  alert_rule_test:
  - {alertname: EtcdinitPodNotReady, eval_time: 9m, exp_alerts: []}
  - alertname: EtcdinitPodNotReady
    eval_time: 11m
    exp_alerts:
    - exp_labels: {severity: warning, namespace: etcd, pod: etcd-0}
      exp_annotations:
        summary: "etcd/etcd-0: etcd has not been ready for more than 10 minutes"
        description: "kubectl -n etcd logs etcd-0 -c etcd says whether etcdinit waits, and for which member."
- name: hosts
  interval: 1m
  input_series:
  - {series: 'etcdinit_running{instance="a"}', values: 1x20}
  - {series: 'etcdinit_start_time_seconds{instance="a"}', values: 0x20}
  - {series: 'etcdinit_running{instance="b"}', values: 0x20}
  - {series: 'etcdinit_start_time_seconds{instance="b"}', values: 0x20}
  - {series: 'etcdinit_exit_status{instance="b",reason="cluster-runs"}', values: 42x20}
  - {series: 'etcdinit_exit_status{instance="c",reason="configuration"}', values: 20x20}
  - {series: 'etcdinit_exit_status{instance="d",reason="peers"}', values: 34x20}
  - {series: 'etcdinit_exit_status{instance="e",reason=""}', values: 0x20}
  alert_rule_test:
  - {alertname: EtcdinitWaits, eval_time: 9m, exp_alerts: []}
  - alertname: EtcdinitWaits
    eval_time: 12m
    exp_alerts:
    - exp_labels: {severity: warning, instance: a}
      exp_annotations:
        summary: "a: etcdinit has been waiting for more than 10 minutes"
        description: "journalctl -u etcd -u etcdinit says for which member."
    - exp_labels: {severity: warning, instance: d}
      exp_annotations:
        summary: "d: etcdinit has been waiting for more than 10 minutes"
        description: "journalctl -u etcd -u etcdinit says for which member."
  - alertname: EtcdinitRefuses
    eval_time: 5m
    exp_alerts:
    - exp_labels: {severity: critical, instance: b, reason: cluster-runs}
      exp_annotations:
        summary: "b: etcdinit exits with 42 (cluster-runs)"
        description: "A human must act: journalctl -u etcd -u etcdinit has the commands."
    - exp_labels: {severity: critical, instance: c, reason: configuration}
      exp_annotations:
        summary: "c: etcdinit exits with 20 (configuration)"
        description: "A human must act: journalctl -u etcd -u etcdinit has the commands."
- name: one container that was refused an hour ago, and was repaired
  interval: 1m
  input_series:
  - {series: 'kube_pod_container_status_last_terminated_exitcode{namespace="etcd",pod="etcd-0",container="etcd"}', values: 42x100}
  - {series: 'kube_pod_container_status_ready{namespace="etcd",pod="etcd-0",container="etcd"}', values: 0x5 1x95}
  alert_rule_test:
  - {alertname: EtcdinitPodRefuses, eval_time: 1h, exp_alerts: []}
- name: hosts where each run ends after ten minutes with 30, or at once with 31
  interval: 1m
  input_series:
  - {series: 'etcdinit_running{instance="a"}', values: 1x9 0 1x9 0 1x9 0 1x9}
  - {series: 'etcdinit_exit_status{instance="a",reason="discovery-incomplete"}', values: _x9 30 _x9 30 _x9 30 _x9}
  - {series: 'etcdinit_running{instance="b"}', values: 0x40}
  - {series: 'etcdinit_exit_status{instance="b",reason="write"}', values: 31x40}
  alert_rule_test:
  - alertname: EtcdinitWaits
    eval_time: 35m
    exp_alerts:
    - exp_labels: {severity: warning, instance: a}
      exp_annotations:
        summary: "a: etcdinit has been waiting for more than 10 minutes"
        description: "journalctl -u etcd -u etcdinit says for which member."
    - exp_labels: {severity: warning, instance: b}
      exp_annotations:
        summary: "b: etcdinit has been waiting for more than 10 minutes"
        description: "journalctl -u etcd -u etcdinit says for which member."
- name: certificates with 13 and with 15 days left
  interval: 1m
  input_series:
  - {series: 'etcdinit_certificate_expiry_time_seconds{instance="a",file="peer.crt"}', values: 1123200x5}
  - {series: 'etcdinit_certificate_expiry_time_seconds{instance="a",file="ca.crt"}', values: 1296000x5}
  alert_rule_test:
  - alertname: EtcdinitCertificateExpires
    eval_time: 2m
    exp_alerts:
    - exp_labels: {severity: warning, instance: a, file: peer.crt}
      exp_annotations:
        summary: "a: peer.crt has expired or expires within 14 days"
        description: "Renew it. The metric shows the file as it was at etcd's last start."
- name: a learner that is never promoted, one that is, and a pod whose init container still waits
  interval: 1m
  input_series:
  - {series: 'kube_pod_init_container_status_ready{namespace="etcd",pod="etcd-0",container="etcdinit"}', values: 1x20}
  - {series: 'kube_pod_init_container_status_ready{namespace="etcd",pod="etcd-0",container="promote"}', values: 1x20}
  - {series: 'kube_pod_container_status_ready{namespace="etcd",pod="etcd-0",container="etcd"}', values: 0x20}
  - {series: 'kube_pod_init_container_status_ready{namespace="etcd",pod="etcd-1",container="etcdinit"}', values: 1x20}
  - {series: 'kube_pod_container_status_ready{namespace="etcd",pod="etcd-1",container="etcd"}', values: 0x5 1x15}
  - {series: 'kube_pod_init_container_status_ready{namespace="etcd",pod="etcd-2",container="etcdinit"}', values: 0x20}
  - {series: 'kube_pod_container_status_ready{namespace="etcd",pod="etcd-2",container="etcd"}', values: 0x20}
  alert_rule_test:
  - {alertname: EtcdinitMemberNotReady, eval_time: 9m, exp_alerts: []}
  - alertname: EtcdinitMemberNotReady
    eval_time: 11m
    exp_alerts:
    - exp_labels: {severity: warning, namespace: etcd, pod: etcd-0}
      exp_annotations:
        summary: "etcd/etcd-0: etcdinit is done, but etcd has not been ready for more than 10 minutes"
        description: "If the member is a learner, kubectl -n etcd logs etcd-0 -c promote shows why it is not promoted."
- name: by etcd's own metric, a learner that is never promoted and one that is
  interval: 1m
  input_series:
  - {series: 'etcd_server_is_learner{instance="a"}', values: 1x40}
  - {series: 'etcd_server_is_learner{instance="b"}', values: 1x20 0x20}
  alert_rule_test:
  - {alertname: EtcdinitLearnerStuck, eval_time: 29m, exp_alerts: []}
  - alertname: EtcdinitLearnerStuck
    eval_time: 31m
    exp_alerts:
    - exp_labels: {severity: warning, instance: a}
      exp_annotations:
        summary: "a: etcd has been a learner for more than 30 minutes"
        description: "A learner has no vote and blocks the next replacement. The log of etcd, etcdinit-promote or the container promote shows why it waits."
- name: CronJobs that succeed, stopped succeeding, never succeeded, and belong to another program
  interval: 1m
  input_series:
  - {series: 'kube_cronjob_created{namespace="good",cronjob="etcd-backup"}', values: 0x300}
  - {series: 'kube_cronjob_status_last_successful_time{namespace="good",cronjob="etcd-backup"}', values: 0+60x300}
  - {series: 'kube_cronjob_created{namespace="stopped",cronjob="my-etcd-backup"}', values: 0x300}
  - {series: 'kube_cronjob_status_last_successful_time{namespace="stopped",cronjob="my-etcd-backup"}', values: _x60 3600x240}
  - {series: 'kube_cronjob_created{namespace="never",cronjob="etcd-backup"}', values: 0x300}
  - {series: 'kube_cronjob_created{namespace="other",cronjob="postgres-backup"}', values: 0x300}
  alert_rule_test:
  - {alertname: EtcdinitCronJobNoRecentSnapshot, eval_time: 3h, exp_alerts: []}
  - alertname: EtcdinitCronJobNoRecentSnapshot
    eval_time: 5h
    exp_alerts:
    - exp_labels: {severity: critical, namespace: stopped, cronjob: my-etcd-backup}
      exp_annotations:
        summary: "stopped/my-etcd-backup: no snapshot for 4h 0m 0s"
        description: "kubectl -n stopped describe cronjob my-etcd-backup lists the jobs. The log of the last job has the cause."
    - exp_labels: {severity: critical, namespace: never, cronjob: etcd-backup}
      exp_annotations:
        summary: "never/etcd-backup: no snapshot for 5h 0m 0s"
        description: "kubectl -n never describe cronjob etcd-backup lists the jobs. The log of the last job has the cause."
- name: a location from which a restore would not work
  interval: 1m
  input_series:
  - {series: 'etcdinit_snapshot_restorable{instance="good"}', values: 1x20}
  - {series: 'etcdinit_snapshot_restorable{instance="shared"}', values: 1x10 0x10}
  alert_rule_test:
  - {alertname: EtcdinitSnapshotNotRestorable, eval_time: 10m, exp_alerts: []}
  - alertname: EtcdinitSnapshotNotRestorable
    eval_time: 20m
    exp_alerts:
    - exp_labels: {severity: critical, instance: shared}
      exp_annotations:
        summary: "shared: snapshots are saved, but a restore may not yield this cluster's data"
        description: "journalctl -u etcdinit-snapshot has the cause."
- name: hosts whose snapshots succeed, stopped succeeding, always failed, and never ran
  interval: 1m
  input_series:
  - {series: 'etcdinit_member{instance="good",name="etcd-1"}', values: 1x300}
  - {series: 'etcdinit_snapshot_last_success_timestamp_seconds{instance="good"}', values: _x60 3600+60x240}
  - {series: 'etcdinit_member{instance="stopped",name="etcd-2"}', values: 1x300}
  - {series: 'etcdinit_snapshot_last_success_timestamp_seconds{instance="stopped"}', values: _x60 3600x240}
  - {series: 'etcdinit_snapshot_last_success_timestamp_seconds{instance="failed"}', values: _x250 0x50}
  - {series: 'etcdinit_member{instance="never",name="etcd-3"}', values: 1x300}
  alert_rule_test:
  - {alertname: EtcdinitNoRecentSnapshot, eval_time: 4h, exp_alerts: []}
  - {alertname: EtcdinitNoSnapshot, eval_time: 179m, exp_alerts: []}
  - alertname: EtcdinitNoRecentSnapshot
    eval_time: 5h
    exp_alerts:
    - exp_labels: {severity: critical, instance: stopped}
      exp_annotations:
        summary: "stopped: no recent snapshot"
        description: "journalctl -u etcdinit-snapshot has the cause. If it has no recent run, check systemctl status etcdinit-snapshot.timer."
    - exp_labels: {severity: critical, instance: failed}
      exp_annotations:
        summary: "failed: no recent snapshot"
        description: "journalctl -u etcdinit-snapshot has the cause. If it has no recent run, check systemctl status etcdinit-snapshot.timer."
  - alertname: EtcdinitNoSnapshot
    eval_time: 5h
    exp_alerts:
    - exp_labels: {severity: warning, instance: never}
      exp_annotations:
        summary: "never: this member has never reported a snapshot"
        description: "Check that etcdinit-snapshot.service has succeeded, and that node_exporter reads /var/lib/etcdinit/snapshot.prom."
- name: the forecast of a restart
  interval: 1m
  input_series:
  - {series: 'etcdinit_forecast_risk{instance="a",risk="starts-alone"}', values: 1x5}
  - {series: 'etcdinit_forecast_risk{instance="a",risk="unjoined-members"}', values: 0x5}
  - {series: 'etcdinit_forecast_risk{instance="b",risk="starts-alone"}', values: 0x5}
  alert_rule_test:
  - alertname: EtcdinitDiskLossRisk
    eval_time: 2m
    exp_alerts:
    - exp_labels: {severity: warning, instance: a, risk: starts-alone}
      exp_annotations:
        summary: "a: a loss of disks could split the cluster or block its restore (starts-alone)"
        description: "The warning at etcd's last start has the fix, and so has etcdinit verify. The next restart updates the metric."
