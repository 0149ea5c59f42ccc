# The template for one member. Each directory in ../members creates a member from it.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- persistentvolumeclaim.yaml
- deployment.yaml
