# Rendered from packaging/helm/appendfs by "./dev manifests". Do not edit.
---
apiVersion: v1
kind: Namespace
metadata:
  name: "appendfs"
  labels:
    pod-security.kubernetes.io/enforce: privileged  # required to mount on the nodes
  annotations:
    helm.sh/resource-policy: keep  # deleting it would delete the servers' volumes
