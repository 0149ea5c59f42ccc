# Defragments the members every night, one at a time. With authentication, put ETCDINIT_USER and
# ETCDINIT_PASSWORD into the Secret etcd-defrag.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
- cronjob.yaml
images:
- name: ghcr.io/etcdinit/etcdinit
  newTag: v1.15.0
