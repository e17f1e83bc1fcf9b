{{- /* The roles that need join tokens, as a JSON list. */}}
{{- define "appendfs.tokenRoles" -}}
{{- $roles := list "master" "server" }}
{{- if .Values.csi.enabled }}{{ $roles = append $roles "operator" }}{{ end }}
{{- if (.Values.nodeMount).enabled }}{{ $roles = append $roles "guest" }}{{ end }}
{{- toJson $roles }}
{{- end }}

{{- if not .Values.externalMasters }}
{{- $roles := include "appendfs.tokenRoles" . | fromJsonArray }}
# The container `tokens` of the masters' pods may fill the following Secrets, and nothing else.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: appendfs-master
  namespace: {{ quote .Release.Namespace }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: appendfs-master
  namespace: {{ quote .Release.Namespace }}
rules:
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, update]
    resourceNames:
      {{- range $roles }}
      - appendfs-token-{{ . }}
      {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: appendfs-master
  namespace: {{ quote .Release.Namespace }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: appendfs-master}
subjects:
  - {kind: ServiceAccount, name: appendfs-master, namespace: {{ quote .Release.Namespace }}}
{{- range $roles }}
---
# It has no data here, so applying it again keeps the token.
apiVersion: v1
kind: Secret
metadata:
  name: appendfs-token-{{ . }}
  namespace: {{ quote $.Release.Namespace }}
{{- end }}
{{- end }}
