{{- if .Values.createNamespace }}
apiVersion: v1
kind: Namespace
metadata:
  name: {{ quote .Release.Namespace }}
  labels:
    pod-security.kubernetes.io/enforce: privileged  # required to mount on the nodes
  annotations:
    helm.sh/resource-policy: keep  # deleting it would delete the servers' volumes
{{- end }}
