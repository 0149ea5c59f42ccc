# See "Create the post-renderer" in docs/add-to-running-statefulset.md, which has prepare.yaml and etcdinit.yaml.
resources: [rendered.yaml]
patches:
- target: {kind: StatefulSet, name: etcd}
  path: prepare.yaml
- target: {kind: StatefulSet, name: etcd}
  patch: |
    kind: StatefulSet
    metadata: {name: etcd}
    spec: {template: {spec: {containers: [{name: etcd, startupProbe: null}]}}}
- target: {kind: StatefulSet, name: etcd}
  path: etcdinit.yaml
- target: {kind: StatefulSet, name: etcd}
  patch: |
    - {op: add, path: /spec/template/spec/containers/0/command/0, value: /opt/etcdinit/etcdinit}
    - {op: add, path: /spec/template/spec/containers/0/command/1, value: exec}
    - {op: add, path: /spec/template/spec/containers/0/command/2, value: --}
    - {op: add, path: /spec/template/spec/containers/0/command/2, value: --log-format=console}
    - {op: add, path: /spec/template/spec/containers/0/command/2, value: --timeout=0}
