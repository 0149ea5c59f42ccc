# This directory is a transformer, not a base. List it under "transformers" in any kustomization that sets a
# namespace or a name prefix, or overrides the "domain" or "members" literal. It updates the fields that depend
# on those settings: the SRV domain and the cluster token in etcd.yaml, the number of replicas, and the names in
# the certificate.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- replacements.yaml
