{{- if and .Values.networkPolicy (not .Values.externalMasters) }}
# Only pods in this namespace, or in namespaces labelled appendfs/clients=yes, can reach the
# servers. In an open cluster these pods can read and delete everything.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: appendfs-servers
  namespace: {{ quote .Release.Namespace }}
spec:
  podSelector:
    matchExpressions:
      - {key: app, operator: In, values: [appendfs]}
      - {key: role, operator: In, values: [master, chunkserver]}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector: {}
        - namespaceSelector:
            matchLabels: {appendfs/clients: "yes"}
{{- end }}
