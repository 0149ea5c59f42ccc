apiVersion: builtin
kind: ReplacementTransformer
metadata:
  name: etcd-parameters
replacements:
# The domain under which the headless Service publishes SRV records.
- source: {kind: Service, name: etcd, fieldPath: metadata.name}
  targets:
  - select: {kind: ConfigMap, name: etcd}
    fieldPaths: [data.domain]
    options: {delimiter: ., index: 0}
- source: {kind: Service, name: etcd, fieldPath: metadata.namespace}
  targets:
  - select: {kind: ConfigMap, name: etcd}
    fieldPaths: [data.domain]
    options: {delimiter: ., index: 1}
  - select: {kind: Certificate, name: etcd}
    fieldPaths: [spec.dnsNames.0, spec.dnsNames.1]
    options: {delimiter: ., index: 1}
# Copy the domain into the first two quoted values of etcd.yaml, and into the certificate's names.
- source: {kind: ConfigMap, name: etcd, fieldPath: data.domain}
  targets:
  - select: {kind: ConfigMap, name: etcd}
    fieldPaths: ['data.[etcd.yaml]']
    options: {delimiter: '"', index: 1}
  - select: {kind: Certificate, name: etcd}
    fieldPaths: [spec.dnsNames.2]
    options: {delimiter: etcd-0., index: 1}
  - select: {kind: Certificate, name: etcd}
    fieldPaths: [spec.dnsNames.3]
    options: {delimiter: etcd-1., index: 1}
  - select: {kind: Certificate, name: etcd}
    fieldPaths: [spec.dnsNames.4]
    options: {delimiter: etcd-2., index: 1}
  - select: {kind: Certificate, name: etcd}
    fieldPaths: [spec.dnsNames.5]
    options: {delimiter: etcd-3., index: 1}
  - select: {kind: Certificate, name: etcd}
    fieldPaths: [spec.dnsNames.6]
    options: {delimiter: etcd-4., index: 1}
- source: {kind: ConfigMap, name: etcd, fieldPath: data.domain}
  targets:
  - select: {kind: ConfigMap, name: etcd}
    fieldPaths: ['data.[etcd.yaml]']
    options: {delimiter: '"', index: 3}
- source: {kind: ConfigMap, name: etcd, fieldPath: data.domain, options: {delimiter: .svc., index: 1}}
  targets:
  - select: {kind: Certificate, name: etcd}
    fieldPaths: [spec.dnsNames.1]
    options: {delimiter: .svc., index: 1}
# Set the StatefulSet's replicas to the number of members.
- source: {kind: ConfigMap, name: etcd, fieldPath: data.members}
  targets:
  - select: {kind: StatefulSet, name: etcd}
    fieldPaths: [spec.replicas]
