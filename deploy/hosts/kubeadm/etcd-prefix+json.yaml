# /etc/kubernetes/patches/etcd-prefix+json.yaml: runs etcd behind "etcdinit exec --".
# etcd-settings+strategic.yaml mounts the program and has its settings.

# This fails on a manifest that runs etcdinit already.
- {op: test, path: /spec/containers/0/command/0, value: etcd}
- {op: add, path: /spec/containers/0/command/0, value: /usr/bin/etcdinit}
- {op: add, path: /spec/containers/0/command/1, value: exec}
- {op: add, path: /spec/containers/0/command/2, value: "--"}
# No node ever starts an empty cluster. etcd takes the last of a repeated flag.
- {op: add, path: /spec/containers/0/command/-, value: --initial-cluster-state=existing}
