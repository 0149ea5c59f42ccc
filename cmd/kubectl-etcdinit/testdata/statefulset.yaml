metadata: {name: etcd, namespace: db, uid: uid-0, generation: 1}
spec:
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: etcd}}
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}
  template:
    spec:
      terminationGracePeriodSeconds: 40
      initContainers:
      - name: etcdinit
        image: example.org/etcdinit:v1.16.0
        args: [init, --size, "3", --enable-auth, --config-out=/run/etcd.yaml, --data-dir=/data/etcd]
        env: [{name: ETCDINIT_USER, value: "root:hunter2"}]
        securityContext: {runAsUser: 1000, readOnlyRootFilesystem: true}
        volumeMounts: [{name: data, mountPath: /data}]
      containers:
      - name: etcd
        image: example.org/etcd:v3.6.0
        command: [/bin/etcd, --config-file=/run/etcd.yaml]
        lifecycle: {preStop: {sleep: {seconds: 10}}}
        ports: [{name: metrics, containerPort: 2381}]
        securityContext: {runAsUser: 1000, allowPrivilegeEscalation: false}
  volumeClaimTemplates:
  - metadata: {name: data}
  - metadata: {name: logs}
