# /etc/kubernetes/patches/etcd-settings+strategic.yaml: etcdinit's settings and mounts, the same on
# every node. etcd-prefix+json.yaml puts the program in front of etcd.
spec:
  containers:
  - name: etcd
    env:
    # A node whose disk is lost replaces its member after five minutes.
    - {name: ETCDINIT_IF_RUNNING, value: replace}
    # If all disks are lost, the newest snapshot is restored. All nodes must see the same location.
    - {name: ETCDINIT_RESTORE_SNAPSHOT, value: /var/backups/etcd/snapshots/}
    # A control plane of one node needs this to restore alone. Remove it before you add nodes.
    # - {name: ETCDINIT_SIZE, value: "1"}
    - {name: ETCDINIT_TIMEOUT, value: "0"}
    - {name: ETCDINIT_LOG_FORMAT, value: console}
    startupProbe:
      # One hour, because kubeadm's four minutes would end each replacement before it begins.
      failureThreshold: 360
    volumeMounts:
    # Otherwise the pod never sees a data volume that the host mounts late. The path is etcd's --data-dir.
    - {name: etcd-data, mountPath: /var/lib/etcd, mountPropagation: HostToContainer}
    - {name: etcdinit, mountPath: /usr/bin/etcdinit, readOnly: true}
    # This is for a key, a password or S3 credentials.
    - {name: etcdinit-files, mountPath: /etc/etcd, readOnly: true}
    # The parent is mounted, so that the pod also starts while the backup volume is missing or hangs.
    - {name: etcdinit-backups, mountPath: /var/backups, readOnly: true, mountPropagation: HostToContainer}
  volumes:
  - {name: etcdinit, hostPath: {path: /usr/bin/etcdinit, type: File}}
  - {name: etcdinit-files, hostPath: {path: /etc/etcd, type: DirectoryOrCreate}}
  - {name: etcdinit-backups, hostPath: {path: /var/backups, type: DirectoryOrCreate}}
