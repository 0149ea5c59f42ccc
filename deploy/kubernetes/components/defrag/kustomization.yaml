# This component defragments the members every night, one at a time. If authentication is enabled, put
# ETCDINIT_USER and ETCDINIT_PASSWORD in a Secret named etcd-defrag.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
- cronjob.yaml
images:
- name: ghcr.io/etcdinit/etcdinit
  newTag: v1.24.0
