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
        description: "kubectl -n etcd get pod etcd-0 -o jsonpath='{.status.containerStatuses[0].lastState.terminated.message}' says what to do."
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
        description: "kubectl -n etcd logs etcd-0 says whether etcdinit waits, and for which member."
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
