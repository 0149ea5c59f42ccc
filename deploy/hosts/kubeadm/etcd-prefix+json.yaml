# Install as /etc/kubernetes/patches/etcd-prefix+json.yaml.
# This patch makes the static pod start etcd through "etcdinit exec". It requires
# etcd-settings+strategic.yaml, which mounts the etcdinit binary and configures it.

# Makes the patch fail if the manifest already runs etcdinit, so that it is not applied twice.
- {op: test, path: /spec/containers/0/command/0, value: etcd}
- {op: add, path: /spec/containers/0/command/0, value: /usr/bin/etcdinit}
- {op: add, path: /spec/containers/0/command/1, value: exec}
- {op: add, path: /spec/containers/0/command/2, value: "--"}
# Prevents the node from starting a new, empty cluster. If the manifest already sets this flag, etcd
# uses the last value.
- {op: add, path: /spec/containers/0/command/-, value: --initial-cluster-state=existing}
