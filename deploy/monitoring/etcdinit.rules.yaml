# Alerts about etcdinit: from kube-state-metrics for the manifests and the chart, and from
# node_exporter's textfile collector for hosts (etcdinit init --metrics-file). For alerts about
# etcd itself, see https://github.com/etcd-io/etcd/tree/main/contrib/mixin.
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
  # The container promote makes a new member a voter. This metric needs kube-state-metrics 2.20.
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
  # One container per member (the component exec, etcdinit.exec in the chart).
  - alert: EtcdinitPodNotReady
    expr: |
      max by (namespace, pod) (kube_pod_container_status_ready{container="etcd"}) == 0
      unless on (namespace, pod) kube_pod_init_container_status_ready{container="etcdinit"}
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.namespace }}/{{ $labels.pod }}: etcd has not been ready for more than 10 minutes"
      description: "kubectl -n {{ $labels.namespace }} logs {{ $labels.pod }} says whether etcdinit waits, and for which member."
  - alert: EtcdinitPodRefuses
    expr: |
      (max by (namespace, pod) (kube_pod_container_status_last_terminated_exitcode{container="etcd"}) == 20
      or max by (namespace, pod) (kube_pod_container_status_last_terminated_exitcode{container="etcd"}) >= 40 <= 45)
      and max by (namespace, pod) (kube_pod_container_status_ready{container="etcd"}) == 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.namespace }}/{{ $labels.pod }}: etcdinit exits with {{ $value }}"
      description: "kubectl -n {{ $labels.namespace }} get pod {{ $labels.pod }} -o jsonpath='{.status.containerStatuses[0].lastState.terminated.message}' says what to do."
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
  - alert: EtcdinitCertificateExpires
    expr: etcdinit_certificate_expiry_time_seconds - time() < 14 * 24 * 3600
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }}: {{ $labels.file }} has expired or expires within 14 days"
      description: "Renew it. The metric shows the file as it was at etcd's last start."
