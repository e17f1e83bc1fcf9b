{{- $classes := list }}
{{- if .Values.csi.enabled }}
{{- $classes = append $classes (dig "controller" "priorityClassName" "system-cluster-critical" .Values.csi) }}
{{- $classes = append $classes (dig "priorityClassName" "system-node-critical" (.Values.csi.node | default dict)) }}
{{- end }}
{{- if not .Values.externalMasters }}
{{- $classes = concat $classes (list .Values.master.priorityClassName .Values.chunkserver.priorityClassName) }}
{{- end }}
{{- if (.Values.nodeMount).enabled }}
{{- $classes = append $classes .Values.nodeMount.priorityClassName }}
{{- end }}
{{- $system := list }}
{{- range list "system-cluster-critical" "system-node-critical" }}
{{- if has . $classes }}{{ $system = append $system . }}{{ end }}
{{- end }}
{{- if and $system (ne (toString .Values.priorityQuota) "false") }}
# Some clusters admit pods of the system priority classes only in a namespace with a quota for them.
apiVersion: v1
kind: ResourceQuota
metadata:
  name: appendfs-critical-pods
  namespace: {{ quote .Release.Namespace }}
spec:
  hard: {pods: 1M}  # no real limit, because the DaemonSets grow with the number of nodes
  scopeSelector:
    matchExpressions:
      - {scopeName: PriorityClass, operator: In, values: {{ toJson $system }}}
{{- end }}
